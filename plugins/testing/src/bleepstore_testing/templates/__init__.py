"""``bleepstore plugin new``: templates for packages with plugins. New packages pass their own tests.

In the template files ``*.in``, ``@NAME@`` (the value of ``storage.backend``), ``@DISTRIBUTION@``,
``@PACKAGE@`` and ``@CLASS@`` are replaced.
"""
