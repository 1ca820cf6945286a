"""Posts problems and their ends to a URL, and calls a heartbeat URL. See ``docs/operate/status.md``.

===============  ==================================================================
``changes``      compares the list of problems with the announced ones
``open_alerts``  stores the announced problems
``messages``     the text and the request that ntfy and Slack-style webhooks show
``receiver``     one request to a URL
``sender``       the background tasks, and the choice of the node that sends
===============  ==================================================================
"""
