# first-draft.yaml without its mistakes. See docs/how-to/test-alerts.md.
groups:
  - name: kafka
    rules:
      - alert: NoActiveController
        # The sum of no series is empty, not 0.
        expr: (sum(kafka_controller_kafkacontroller_activecontrollercount) or vector(0)) != 1
        for: 30s
        labels: { severity: page }
      - alert: OfflinePartitions
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: { severity: page }
      - alert: UnderReplicatedPartitions
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        # Longer than the restart of one broker.
        for: 2m
        labels: { severity: page }
