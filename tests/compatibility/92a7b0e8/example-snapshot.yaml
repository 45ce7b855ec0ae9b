# The output format of `rehearsal snapshot`, with the controllers' zones filled in.
rehearsal-snapshot: 1
cluster-id: "c2hvcC1pbi0zLXpvbmVzLQ"
kafka-version: "4.1"

brokers:
  - { id: 1, address: "kafka-1:9092", rack: "a" }
  - { id: 2, address: "kafka-2:9092", rack: "b" }
  - { id: 3, address: "kafka-3:9092", rack: "c" }
  - { id: 4, address: "kafka-4:9092", rack: "a" }
  - { id: 5, address: "kafka-5:9092", rack: "b" }
  - { id: 6, address: "kafka-6:9092", rack: "c" }

controllers:
  - { id: 101, zone: "a" }
  - { id: 102, active: true, zone: "b" }
  - { id: 103, zone: "c" }

settings:
  default.replication.factor: "3"
  min.insync.replicas: "2"

topics:
  - name: "__consumer_offsets"
    settings: { cleanup.policy: "compact" }
    partitions:
      - { leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] }
      - { leader: 5, replicas: [5, 6, 4], isr: [5, 6, 4] }
  - name: "invoices"
    partitions:
      - { leader: 1, replicas: [1, 4, 2], isr: [1, 4, 2], bytes: 80731044 }
      - { leader: 3, replicas: [3, 4, 5], isr: [3, 4, 5], bytes: 79120377 }
  - name: "orders"
    partitions:
      - { leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3], bytes: 512038114 }
      - { leader: 5, replicas: [5, 6, 4], isr: [5, 6, 4], bytes: 498220951 }
      - { leader: 3, replicas: [3, 1, 5], isr: [3, 1, 5], bytes: 505317260 }
  - name: "payments"
    settings: { min.insync.replicas: "3" }
    partitions:
      - { leader: 2, replicas: [2, 3, 4], isr: [2, 3, 4], bytes: 31877402 }

groups:
  - { name: "billing", state: "Stable" }
  - { name: "shipping", state: "Stable" }
