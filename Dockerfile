# The server of this checkout as an image: `docker build -t bleepstore .`, then
#   docker run -p 9000:9000 -p 9001:9001 -v objects:/data -e MINIO_ROOT_USER=team -e MINIO_ROOT_PASSWORD=a-secret-of-yours bleepstore
# The replacement for MinIO's image is `docker build --target minio -t bleepstore:minio .`: docs/from-minio/compose.md.
# On Python 3.14 and newer, an idle server needs more than 50 MB.
FROM python:3.13-slim AS programs
# Health checks call curl. The base has no table of content types, which served folders and imports need.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends curl media-types \
    && rm -r /var/lib/apt/lists/*
# The base has no bytecode, and most containers cannot write it, so each command would compile its modules again.
RUN python -m compileall -q -x '/(site-packages|test|idlelib|tkinter|turtledemo)/' \
    "$(python -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
# Further parts, for example `--build-arg EXTRAS=raft,gcp`. Backups to S3 need `aws`, so every image has it.
ARG EXTRAS
COPY . /source
# Compose files for MinIO mount certificates at /root/.minio/certs.
RUN pip install --no-cache-dir "/source[aws${EXTRAS:+,$EXTRAS}]" \
    && install -m 755 /source/packaging/image/* /usr/bin \
    && rm -r /source \
    && chmod 711 /root
# Under `server`, other commands read the address and the keys from this file. A read-only container can write it.
ENV BLEEPSTORE_RUN_FILE=/dev/shm/bleepstore.json
EXPOSE 9000 9001
# The first scan of a large folder can take hours. The first success ends the start period.
HEALTHCHECK --interval=5s --start-period=24h CMD ["/usr/bin/bleepstore-healthcheck"]
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]

# Runs as root, as MinIO's image does, because Docker gives new bind mounts and volumes to root.
FROM programs AS minio
# A `user:` without a group has the group 0, and can write a new volume at these paths.
RUN install -d -m 775 -o 0 -g 0 /data /keys
ENV BLEEPSTORE_SERVER_NEW_STORE_DIALECT=minio
VOLUME /data
CMD ["bitnami-server"]

# The last stage is the default target.
FROM programs AS default
# A new volume gets the mode of its folder. With this one, `--user` can name any user, such as a served folder's owner.
RUN install -d -m 1777 -o 10001 -g 10001 /data /keys
USER 10001:10001
VOLUME /data
CMD ["bleepstore", "serve", "/data", "--host", "0.0.0.0"]
