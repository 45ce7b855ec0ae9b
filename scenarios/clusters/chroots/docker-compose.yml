# One of three brokers has no chroot, and another repeats the chroot after each host, which gives
# an unintended path. The three brokers end up in separate clusters.
services:
  zookeeper-1:
    image: zookeeper:3.6.3
    environment: { ZOO_MY_ID: 1, ZOO_SERVERS: &servers "server.1=zookeeper-1:2888:3888;2181 server.2=zookeeper-2:2888:3888;2181 server.3=zookeeper-3:2888:3888;2181" }
    volumes: [ "zookeeper-1:/data", "zookeeper-1-log:/datalog" ]
  zookeeper-2:
    image: zookeeper:3.6.3
    environment: { ZOO_MY_ID: 2, ZOO_SERVERS: *servers }
    volumes: [ "zookeeper-2:/data", "zookeeper-2-log:/datalog" ]
  zookeeper-3:
    image: zookeeper:3.6.3
    environment: { ZOO_MY_ID: 3, ZOO_SERVERS: *servers }
    volumes: [ "zookeeper-3:/data", "zookeeper-3-log:/datalog" ]
  kafka-1:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper-1:2181,zookeeper-2:2181,zookeeper-3:2181/kafka
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092
    volumes: [ "kafka-1:/var/lib/kafka/data" ]
  kafka-2:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 2
      KAFKA_ZOOKEEPER_CONNECT: zookeeper-1:2181,zookeeper-2:2181,zookeeper-3:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092
    volumes: [ "kafka-2:/var/lib/kafka/data" ]
  kafka-3:
    image: confluentinc/cp-kafka:5.5.0
    environment:
      KAFKA_BROKER_ID: 3
      KAFKA_ZOOKEEPER_CONNECT: zookeeper-1:2181/kafka,zookeeper-2:2181/kafka,zookeeper-3:2181/kafka
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092
    volumes: [ "kafka-3:/var/lib/kafka/data" ]
volumes:
  { zookeeper-1: , zookeeper-1-log: , zookeeper-2: , zookeeper-2-log: , zookeeper-3: , zookeeper-3-log: , kafka-1: , kafka-2: , kafka-3: }
