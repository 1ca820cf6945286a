"""HTTP: connections, headers and bodies. The operations of S3 are in ``s3/``.

Authority: RFC 9110 and 9112, and https://docs.aws.amazon.com/AmazonS3/latest/API/RESTCommonRequestHeaders.html

``connections/`` parses a request and passes it to ``s3.entry``. ``bodies/`` receives its body. ``address``,
``headers``, ``ranges`` and ``conditions`` contain functions that parse and check single values.
"""
