# Written by `rehearsal snapshot`. Analyse it with `rehearsal what-if FILE`.
rehearsal-snapshot: 1
cluster-id: "cmVoZWFyc2FsLWtyYWZ0IQ"
kafka-version: "4.4"

features:
  eligible.leader.replicas.version: 1
  group.version: 1
  metadata.version: 33
  transaction.version: 2

assumed:
  - "the controllers were not queried: assuming the same configs as the brokers"

brokers:
  - { id: 1, address: "127.0.0.1:42817" }

controllers:
  - { id: 101, active: true, zone: null }

settings:
  controlled.shutdown.enable: "false"
  default.replication.factor: "1"
  group.initial.rebalance.delay.ms: "0"
  min.insync.replicas: "1"
  offsets.topic.replication.factor: "1"
  transaction.state.log.min.isr: "1"
  transaction.state.log.replication.factor: "1"

topics:
  - name: "orders"
    settings: { min.insync.replicas: "1" }
    partitions:
      - { leader: 1, replicas: [1], isr: [1], bytes: 238 }
# snapshot written by rehearsal, checksum 7c5e7802711503ba
