# Grafana: /etc/grafana/provisioning/dashboards/
apiVersion: 1

providers:
  - name: raftkafka
    folder: raftkafka
    type: file
    disableDeletion: false
    # An upgrade would overwrite edits made in the browser. Edit ops/grafana/generator or save a copy.
    allowUiUpdates: false
    updateIntervalSeconds: 60
    options:
      path: /etc/grafana/dashboards/raftkafka
      foldersFromFilesStructure: false
