# ../confluent-tabs indented with spaces, with its brokers under `services` and host paths filled
# in: one ZooKeeper server with a one-entry server list, and three externally unreachable brokers.
version: '3'

networks:
  localDev:

services:
  cp-zookeeper-1:
    image: confluentinc/cp-zookeeper:5.3.1
    container_name: cp-zookeeper-1
    hostname: cp-zookeeper-1
    ports:
      - 12181:12181
    environment:
      ZOOKEEPER_SERVER_ID: 1
      ZOOKEEPER_CLIENT_PORT: 12181
      ZOOKEEPER_TICK_TIME: 2000
      ZOOKEEPER_INIT_LIMIT: 5
      ZOOKEEPER_SYNC_LIMIT: 2
      ZOOKEEPER_SERVERS: localhost:12888:13888 #localhost:22888:23888;localhost:32888:33888
      LOG_DIR: /zookeeper-logs
    volumes:
      - ./zookeeper:/zookeeper-logs
    networks:
      - localDev

  cp-kafka-1:
    image: confluentinc/cp-kafka:5.3.1
    container_name: cp-kafka-1
    hostname: cp-kafka-1
    depends_on:
      - cp-zookeeper-1
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: cp-zookeeper-1:12181
      KAFKA_LISTENERS: INTERNAL://cp-kafka-1:19092,EXTERNAL://localhost:9092
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cp-kafka-1:19092,EXTERNAL://localhost:9092
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
      KAFKA_NUM_PARTITIONS: 3
      KAFKA_LOG_DIRS: /kafka-logs
    volumes:
      - ./kafka-1:/kafka-logs
    networks:
      - localDev

  cp-kafka-2:
    image: confluentinc/cp-kafka:5.3.1
    container_name: cp-kafka-2
    hostname: cp-kafka-2
    depends_on:
      - cp-zookeeper-1
    environment:
      KAFKA_BROKER_ID: 2
      KAFKA_ZOOKEEPER_CONNECT: cp-zookeeper-1:12181
      KAFKA_LISTENERS: INTERNAL://cp-kafka-2:29092,EXTERNAL://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cp-kafka-2:29092,EXTERNAL://localhost:9093
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
      KAFKA_NUM_PARTITIONS: 3
      KAFKA_LOG_DIRS: /kafka-logs
    volumes:
      - ./kafka-2:/kafka-logs
    networks:
      - localDev

  cp-kafka-3:
    image: confluentinc/cp-kafka:5.3.1
    container_name: cp-kafka-3
    hostname: cp-kafka-3
    depends_on:
      - cp-zookeeper-1
    environment:
      KAFKA_BROKER_ID: 3
      KAFKA_ZOOKEEPER_CONNECT: cp-zookeeper-1:12181
      KAFKA_LISTENERS: INTERNAL://cp-kafka-3:39092,EXTERNAL://localhost:9094
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cp-kafka-3:39092,EXTERNAL://localhost:9094
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
      KAFKA_NUM_PARTITIONS: 3
      KAFKA_LOG_DIRS: /kafka-logs
    volumes:
      - ./kafka-3:/kafka-logs
    networks:
      - localDev
