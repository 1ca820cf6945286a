# A cluster of three nodes on one machine, each with its own volume. Start it with `docker compose up`.
# Clients use port 9000, where HAProxy passes their requests to the nodes that are ready. The first node's console
# is on port 9001. To run a command on a node: `docker compose exec node-1 bleepstore cluster status`.
x-node: &node
  # Without `image`, each node's image has its own name. Concurrent builds with the same name can fail.
  build: {context: ../.., args: {EXTRAS: raft}}
  restart: unless-stopped
  environment:
    BLEEPSTORE_AUTH_ACCESS_KEY: team
    BLEEPSTORE_AUTH_SECRET_KEY: a-secret-of-yours
    BLEEPSTORE_AUTH_KEY_FILE: /users.key
    BLEEPSTORE_METADATA_ENGINE: raft
    BLEEPSTORE_CLUSTER_BIND_ADDR: ":9100"
    BLEEPSTORE_CLUSTER_PEERS: node-1:9100,node-2:9100,node-3:9100
    # This secret encrypts the traffic between the nodes. Create your own with `openssl rand -hex 32`.
    BLEEPSTORE_CLUSTER_SECRET: a-long-random-text
  configs: [users.key]

services:
  node-1: {<<: *node, ports: ["9001:9001"], volumes: ["data-1:/data"]}
  node-2: {<<: *node, volumes: ["data-2:/data"]}
  node-3: {<<: *node, volumes: ["data-3:/data"]}
  balancer:
    image: haproxy:3.2
    restart: unless-stopped
    ports: ["9000:9000"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    environment: {LISTEN: ":9000", NODE_1: "node-1:9000", NODE_2: "node-2:9000", NODE_3: "node-3:9000"}

configs:      # `content` needs Docker Compose 2.23.1 or newer
  users.key: {content: a random text of 32 characters or more}

volumes: {data-1: {}, data-2: {}, data-3: {}}
