"""The log as a stream of NATS JetStream. Each node runs its own NATS server. Begin with ``nats_log``."""
