# Three controllers and three brokers on the official image.
x-node: &node
  image: apache/kafka:4.1.0
  restart: unless-stopped

x-settings: &settings
  CLUSTER_ID: q1Sh-9_ISia_zwGINzRvyQ
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,DOCKER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_NUM_PARTITIONS: 3
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  controller-1:
    <<: *node
    volumes: ["controller-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093

  controller-2:
    <<: *node
    volumes: ["controller-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093

  controller-3:
    <<: *node
    volumes: ["controller-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093

  broker-1:
    <<: *node
    depends_on: [controller-1, controller-2, controller-3]
    ports: ["19092:9092"]
    volumes: ["broker-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 11
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: DOCKER://:9094,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: DOCKER://broker-1:9094,HOST://localhost:19092

  broker-2:
    <<: *node
    depends_on: [controller-1, controller-2, controller-3]
    ports: ["29092:9092"]
    volumes: ["broker-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 12
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: DOCKER://:9094,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: DOCKER://broker-2:9094,HOST://localhost:29092

  broker-3:
    <<: *node
    depends_on: [controller-1, controller-2, controller-3]
    ports: ["39092:9092"]
    volumes: ["broker-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 13
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: DOCKER://:9094,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: DOCKER://broker-3:9094,HOST://localhost:39092

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
