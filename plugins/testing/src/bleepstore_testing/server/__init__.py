"""The class ``Server``, which starts and controls a test server from the process of the tests."""
