# Prometheus for a cluster of three nodes on this machine, without security. Check it with:
#   promtool check config prometheus.yml
#
# For several machines, use the configuration that `rk deploy` writes, which has their addresses, TLS and a login:
# docs/operations/deploying.md. The three targets below would fire alerts there.

global:
  scrape_interval: 15s
  scrape_timeout: 10s
  evaluation_interval: 15s

rule_files:
  - rules/recording.yml
  - rules/alerts.yml

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]

scrape_configs:
  # The rules depend on this job name and group nodes by the `cluster` label.
  - job_name: raftkafka
    static_configs:
      - targets: ["127.0.0.1:9644", "127.0.0.1:9645", "127.0.0.1:9646"]
        labels:
          cluster: main
    # To add nodes without a restart, see targets/README.md.
    file_sd_configs:
      - files: ["targets/*.yml"]
