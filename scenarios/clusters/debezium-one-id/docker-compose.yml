# No broker id is set, so every broker defaults to id 1 and only the first can register.
services:
  zookeeper-1:
    image: debezium/zookeeper:1.2
    environment:
      - SERVER_ID=1
      - SERVER_COUNT=3
    volumes:
      - zookeeper-1-data:/zookeeper/data
      - zookeeper-1-txns:/zookeeper/txns
  zookeeper-2:
    image: debezium/zookeeper:1.2
    environment:
      - SERVER_ID=2
      - SERVER_COUNT=3
    volumes:
      - zookeeper-2-data:/zookeeper/data
      - zookeeper-2-txns:/zookeeper/txns
  zookeeper-3:
    image: debezium/zookeeper:1.2
    environment:
      - SERVER_ID=3
      - SERVER_COUNT=3
    volumes:
      - zookeeper-3-data:/zookeeper/data
      - zookeeper-3-txns:/zookeeper/txns
  kafka-1:
    image: debezium/kafka:1.2
    links: [zookeeper-1, zookeeper-2, zookeeper-3]
    environment:
      - ZOOKEEPER_CONNECT=zookeeper-1:2181,zookeeper-2:2181,zookeeper-3:2181
      - KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_MIN_INSYNC_REPLICAS=2
    volumes:
      - kafka-1-data:/kafka/data
  kafka-2:
    image: debezium/kafka:1.2
    links: [zookeeper-1, zookeeper-2, zookeeper-3]
    environment:
      - ZOOKEEPER_CONNECT=zookeeper-1:2181,zookeeper-2:2181,zookeeper-3:2181
      - KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_MIN_INSYNC_REPLICAS=2
    volumes:
      - kafka-2-data:/kafka/data
  kafka-3:
    image: debezium/kafka:1.2
    links: [zookeeper-1, zookeeper-2, zookeeper-3]
    environment:
      - ZOOKEEPER_CONNECT=zookeeper-1:2181,zookeeper-2:2181,zookeeper-3:2181
      - KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3
      - KAFKA_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_MIN_INSYNC_REPLICAS=2
    volumes:
      - kafka-3-data:/kafka/data
volumes:
  zookeeper-1-data:
  zookeeper-1-txns:
  kafka-1-data:
  zookeeper-2-data:
  zookeeper-2-txns:
  kafka-2-data:
  zookeeper-3-data:
  zookeeper-3-txns:
  kafka-3-data:
