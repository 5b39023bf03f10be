# Grafana: /etc/grafana/provisioning/datasources/
apiVersion: 1

datasources:
  - name: raftkafka
    type: prometheus
    access: proxy
    url: http://127.0.0.1:9090
    isDefault: false
    jsonData:
      # Must match scrape_interval in ops/prometheus/prometheus.yml, because $__rate_interval depends on it.
      timeInterval: 15s
      httpMethod: POST
