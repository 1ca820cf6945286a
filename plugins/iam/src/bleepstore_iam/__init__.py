"""The APIs of IAM and STS, and the command ``user``."""
