"""All settings of the core with their defaults, as frozen dataclasses.

``config.loader`` fills the fields from a YAML or TOML file, environment variables and the command line. The
JSON Schema and the documentation of the settings are generated from the fields and their ``doc``.

A plugin defines its own section, such as ``storage.local``, in the same way: a dataclass with fields made by
:func:`setting`, which the plugin names in its spec. An instance arrives in
:class:`bleepstore.plugin.Context`.
"""

from bleepstore.settings.definitions import *
from bleepstore.settings.listeners import *
from bleepstore.settings.sections import *
