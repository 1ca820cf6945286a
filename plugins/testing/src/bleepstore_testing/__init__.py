"""The test server, its fixtures, the conformance kits and the plugin templates."""
