#!/bin/sh
# engine.sh FOLDER COMMAND...: run a command beside an engine for containers, at $DOCKER_HOST.
#
# Docker's, where it answers. Otherwise Podman's, from Debian's packages, for root: it keeps all below FOLDER. Where no
# registry of images is reached, its `python:3.13-slim` is made of Debian's packages too, with pip's settings here.
set -eu
folder=$1
shift
if docker info > /dev/null 2>&1; then exec "$@"; fi

packages='podman netavark aardvark-dns runc iptables mmdebstrap'
if ! dpkg --status $packages > /dev/null 2>&1; then
    apt-get update --quiet=2
    DEBIAN_FRONTEND=noninteractive apt-get install --quiet=2 --no-install-recommends $packages > /dev/null
fi
mkdir -p "$folder/image"
export CONTAINERS_CONF="$folder/containers.conf" DOCKER_HOST="unix://$folder/socket"
cat > "$CONTAINERS_CONF" << END
[containers]
# Podman's own may be more than this machine allows.
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
END
engine="podman --root $folder/storage --runroot $folder/run --storage-driver overlay"

image=docker.io/library/python:3.13-slim
if ! $engine image exists $image && ! $engine pull --quiet $image 2> /dev/null; then
    echo "$image: made of Debian's packages"
    mirror=$(sed -n 's/^URIs: *//p' /etc/apt/sources.list.d/debian.sources | head -n 1)
    mmdebstrap --quiet --variant=minbase --include=python3,python3-pip,ca-certificates trixie - "deb $mirror trixie main" \
        | $engine import --quiet - localhost/debian
    cp /etc/ssl/certs/ca-certificates.crt "$folder/image"
    $engine build --quiet --tag $image --file - "$folder/image" << END
FROM localhost/debian
COPY ca-certificates.crt /etc/ssl/certs/
ENV PIP_CERT=/etc/ssl/certs/ca-certificates.crt PIP_BREAK_SYSTEM_PACKAGES=1
RUN ln -s /usr/bin/python3 /usr/local/bin/python
END
fi

$engine system service --time 0 "$DOCKER_HOST" 2> "$folder/log" &
service=$!
# Podman leaves the health checks of containers to systemd, which may not run here.
while sleep 1; do
    for container in $($engine ps --quiet); do $engine healthcheck run "$container" || true; done
done > /dev/null 2>&1 &
checks=$!
end() {
    kill $service $checks
    # What watched a `podman exec` stays when the service ends.
    ps -eo pid=,args= | awk -v folder="$folder/" '$2 ~ /conmon$/ && index($0, folder) { print $1 }' | xargs -r kill
    umount "$folder/storage/overlay" 2> /dev/null || true # otherwise the folder could not be removed
}
trap end EXIT
"$@"
