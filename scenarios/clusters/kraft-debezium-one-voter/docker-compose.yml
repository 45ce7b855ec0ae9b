# Adds two brokers to the tutorial's single node, which remains the only controller.
services:
  kafka-1:
    image: quay.io/debezium/kafka:2.7
    environment:
      - CLUSTER_ID=b4Yc7nPfS2KxV9mR1eJt5w
      - NODE_ID=1
      - NODE_ROLE=combined
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka-1:9093
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3

  kafka-2:
    image: quay.io/debezium/kafka:2.7
    environment:
      - CLUSTER_ID=b4Yc7nPfS2KxV9mR1eJt5w
      - NODE_ID=2
      - NODE_ROLE=broker
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka-1:9093
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3

  kafka-3:
    image: quay.io/debezium/kafka:2.7
    environment:
      - CLUSTER_ID=b4Yc7nPfS2KxV9mR1eJt5w
      - NODE_ID=3
      - NODE_ROLE=broker
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka-1:9093
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3
