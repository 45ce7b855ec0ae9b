# Written by `rehearsal snapshot`. Analyse it with `rehearsal what-if FILE`.
# A `null` marks an unknown value, which you can fill in.
rehearsal-snapshot: 2
cluster-id: "cmVoZWFyc2FsLWtyYWZ0IQ"
kafka-version: "4.4"

features:
  eligible.leader.replicas.version: 1
  group.version: 1
  metadata.version: 33
  transaction.version: 2

brokers:
  - { id: 1, address: "127.0.0.1:44957" }

controllers:
  - { id: 101, active: true, zone: null, settings: null }

settings:
  controlled.shutdown.enable: "false"
  default.replication.factor: "1"
  group.initial.rebalance.delay.ms: "0"
  min.insync.replicas: "1"
  offsets.topic.replication.factor: "1"
  transaction.state.log.min.isr: "1"
  transaction.state.log.replication.factor: "1"

dynamic-settings:
  - "min.insync.replicas"

topics:
  - name: "orders"
    partitions:
      - { leader: 1, replicas: [1], isr: [1], bytes: 238 }
# snapshot written by rehearsal, checksum 0f45e3dfa277d4b6
