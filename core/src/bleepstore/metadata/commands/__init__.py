"""Commands: every metadata write as a value that contains its id, time, names and preconditions.

Treat commands as immutable. An engine runs a command inside a transaction (SQLite) or appends it to a log
(Raft). Both call the same ``sqlite.apply``, which reads no clock, no random number and no disk. The module
``codec`` gives every command a versioned canonical form: equal commands have equal bytes.

This package has the commands of the kernel. Those of features are next to it, such as ``job_commands``.
"""

from bleepstore.metadata.commands.bucket_commands import *
from bleepstore.metadata.commands.command_base import *
from bleepstore.metadata.commands.encryption_commands import *
from bleepstore.metadata.commands.intent_commands import *
from bleepstore.metadata.commands.object_commands import *
from bleepstore.metadata.commands.quota_commands import *
from bleepstore.metadata.commands.store_commands import *
from bleepstore.metadata.commands.upload_commands import *
