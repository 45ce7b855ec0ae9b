# Two independent clusters of one node each.
x-settings: &settings
  KAFKA_NODE_ID: 1
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: 1
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_GROUP_MIN_SESSION_TIMEOUT_MS: 2000

services:
  primary:
    image: apache/kafka:4.3.1
    environment:
      <<: *settings
      CLUSTER_ID: cHJpbWFyeS1jbHVzdGVyMQ
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@primary:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://primary:9092

  backup:
    image: apache/kafka:4.3.1
    environment:
      <<: *settings
      CLUSTER_ID: YmFja3VwLWNsdXN0ZXItMg
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@backup:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://backup:9092
