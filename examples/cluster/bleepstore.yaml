# Cluster configuration. All nodes use the same file.
server:
  host: 0.0.0.0
auth:
  access_key: team
  secret_key: a-secret-of-yours
  key_file: users.key     # next to this file, the same on all nodes. Create it: (umask 077; openssl rand -hex 32 > users.key)
metadata:
  engine: raft
cluster:
  bind_addr: ":9100"      # also uses ports 9101 and 9102. Other nodes use the address from which this node connects
  peers: [10.0.0.1:9100, 10.0.0.2:9100, 10.0.0.3:9100]
  secret: a-long-random-text      # encrypts the traffic between the nodes. Create it: openssl rand -hex 32
