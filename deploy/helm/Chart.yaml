apiVersion: v2
name: bleepstore
description: An S3-compatible object store, as a single server or a cluster
type: application
# Both match the version in core/src/bleepstore/__init__.py.
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.27.0-0"
