# Prometheus on the same machine as BleepStore: `prometheus --config.file=prometheus.yaml`.
scrape_configs:
  - job_name: bleepstore
    metrics_path: /_bleepstore/metrics
    static_configs:
      - targets: ["localhost:9000"]      # in a cluster, list all nodes
    # On another machine, use the value of `metrics.token` from the server's configuration:
    # authorization: {credentials_file: bleepstore.token}
rule_files: [alerts.yaml]
