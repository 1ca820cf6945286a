"""The child process that ``Server`` starts, and the plugins that only this process has."""
