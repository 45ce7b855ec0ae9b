# Broker 1 sets an obsolete variable that cp-kafka rejects, broker 2 uses broker 3's volume, and
# broker 3 has an unknown host name and its own chroot. Offsets topic replication factor is unset.
services:
  zookeeper:
    image: confluentinc/cp-zookeeper:5.5.0
    environment: { ZOOKEEPER_CLIENT_PORT: 2181, ZOOKEEPER_TICK_TIME: 2000 }
    volumes: [ "zookeeper-data:/var/lib/zookeeper/data", "zookeeper-log:/var/lib/zookeeper/log" ]
  kafka-1:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_PORT: 9092
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092
    volumes: [ "kafka-1:/var/lib/kafka/data" ]
  kafka-2:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 2
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092
      KAFKA_IN_SYNC_REPLICAS: 2
      KAFKA_MIN_INSYNC_REPLICAS: 2
    volumes: [ "kafka-3:/var/lib/kafka/data" ]
  kafka-3:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 3
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181/kafka
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka3:9092
    volumes: [ "kafka-3:/var/lib/kafka/data" ]
volumes: { zookeeper-data: , zookeeper-log: , kafka-1: , kafka-3: }
