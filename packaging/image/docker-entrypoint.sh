#!/bin/sh
# The entry point of the image. MinIO's command line goes to `minio`; any other command runs as it is.
set -eu

case ${1-} in
    server | gateway | -*) set -- minio "$@" ;;
esac
exec "$@"
