"""The APIs of AWS IAM and STS, on the port of S3. Existing clients manage users, access keys and policies.

Authority: https://docs.aws.amazon.com/IAM/latest/APIReference/ and the SDK's model of both APIs. The package
``bleepstore.auth`` authenticates and authorizes the users. This package creates, changes and lists them.
"""
