# Server entries in ZooKeeper 3.4 format. Since 3.5, the client port must follow a semicolon.
# One broker is also missing ALLOW_PLAINTEXT_LISTENER.
version: '3.1'
services:
  zoo1:
    image: zookeeper:3.5.8
    restart: always
    hostname: zoo1
    environment:
      - ZOO_MY_ID=1
      - ZOO_SERVERS=server.1=0.0.0.0:2888:3888 server.2=zoo2:2888:3888 server.3=zoo3:2888:3888
      - ZOO_4LW_COMMANDS_WHITELIST=srvr,mntr,ruok
    volumes:
      - zoo1-data:/data
      - zoo1-datalog:/datalog
  zoo2:
    image: zookeeper:3.5.8
    restart: always
    hostname: zoo2
    environment:
      - ZOO_MY_ID=2
      - ZOO_SERVERS=server.1=zoo1:2888:3888 server.2=0.0.0.0:2888:3888 server.3=zoo3:2888:3888
      - ZOO_4LW_COMMANDS_WHITELIST=srvr,mntr,ruok
    volumes:
      - zoo2-data:/data
      - zoo2-datalog:/datalog
  zoo3:
    image: zookeeper:3.5.8
    restart: always
    hostname: zoo3
    environment:
      - ZOO_MY_ID=3
      - ZOO_SERVERS=server.1=zoo1:2888:3888 server.2=zoo2:2888:3888 server.3=0.0.0.0:2888:3888
      - ZOO_4LW_COMMANDS_WHITELIST=srvr,mntr,ruok
    volumes:
      - zoo3-data:/data
      - zoo3-datalog:/datalog
  kafka1:
    image: bitnamilegacy/kafka:2.5.0
    restart: always
    depends_on:
      - zoo1
      - zoo2
      - zoo3
    ports:
      - '9093:9093'
    environment:
      - ALLOW_PLAINTEXT_LISTENER=yes
      - KAFKA_CFG_BROKER_ID=1
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zoo1:2181,zoo2:2181,zoo3:2181/kafka
      - KAFKA_CFG_LISTENERS=INSIDE://:9092,OUTSIDE://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=INSIDE://kafka1:9092,OUTSIDE://localhost:9093
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INSIDE
      - KAFKA_CFG_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_CFG_MIN_INSYNC_REPLICAS=2
      - KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3
      - KAFKA_CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=3
      - KAFKA_CFG_TRANSACTION_STATE_LOG_MIN_ISR=2
    volumes:
      - kafka1-data:/bitnami/kafka
  kafka2:
    image: bitnamilegacy/kafka:2.5.0
    restart: always
    depends_on:
      - zoo1
      - zoo2
      - zoo3
    ports:
      - '9094:9094'
    environment:
      - ALLOW_PLAINTEXT_LISTENER=yes
      - KAFKA_CFG_BROKER_ID=2
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zoo1:2181,zoo2:2181,zoo3:2181/kafka
      - KAFKA_CFG_LISTENERS=INSIDE://:9092,OUTSIDE://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=INSIDE://kafka2:9092,OUTSIDE://localhost:9094
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INSIDE
      - KAFKA_CFG_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_CFG_MIN_INSYNC_REPLICAS=2
      - KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3
      - KAFKA_CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=3
      - KAFKA_CFG_TRANSACTION_STATE_LOG_MIN_ISR=2
    volumes:
      - kafka2-data:/bitnami/kafka
  kafka3:
    image: bitnamilegacy/kafka:2.5.0
    restart: always
    depends_on:
      - zoo1
      - zoo2
      - zoo3
    ports:
      - '9095:9095'
    environment:
      - KAFKA_CFG_BROKER_ID=3
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zoo1:2181,zoo2:2181,zoo3:2181/kafka
      - KAFKA_CFG_LISTENERS=INSIDE://:9092,OUTSIDE://:9095
      - KAFKA_CFG_ADVERTISED_LISTENERS=INSIDE://kafka3:9092,OUTSIDE://localhost:9095
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INSIDE
      - KAFKA_CFG_DEFAULT_REPLICATION_FACTOR=3
      - KAFKA_CFG_MIN_INSYNC_REPLICAS=2
      - KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3
      - KAFKA_CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=3
      - KAFKA_CFG_TRANSACTION_STATE_LOG_MIN_ISR=2
    volumes:
      - kafka3-data:/bitnami/kafka
volumes:
  zoo1-data:
  zoo1-datalog:
  kafka1-data:
  zoo2-data:
  zoo2-datalog:
  kafka2-data:
  zoo3-data:
  zoo3-datalog:
  kafka3-data:
