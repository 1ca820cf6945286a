# MinIO's client from Debian's package, as a replacement for the minio/mc image. See docs/from-minio/compose.md.
FROM debian:trixie-slim
# Debian renames the program, because its `mc` is Midnight Commander. Setup jobs often wait with curl.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates curl minio-client \
    && rm -r /var/lib/apt/lists/* \
    && ln -s minio-client /usr/bin/mc
ENTRYPOINT ["mc"]
