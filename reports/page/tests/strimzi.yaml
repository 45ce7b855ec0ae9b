apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata: { name: shop }
spec:
  kafka:
    version: 4.1.0
    config: { default.replication.factor: 3, min.insync.replicas: 2 }
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata: { name: nodes, labels: { strimzi.io/cluster: shop } }
spec: { replicas: 3, roles: [controller, broker], storage: { type: persistent-claim, size: 1Gi } }
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata: { name: orders, labels: { strimzi.io/cluster: shop } }
spec: { partitions: 2 }
