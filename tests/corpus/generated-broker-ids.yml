# Three brokers that get their ids from ZooKeeper.
services:
  keeper:
    image: wurstmeister/zookeeper
  a:
    image: wurstmeister/kafka:2.13-2.8.1
    environment:
      KAFKA_ADVERTISED_HOST_NAME: a
      KAFKA_CONTROLLED_SHUTDOWN_ENABLE: "false"
      KAFKA_ZOOKEEPER_CONNECT: keeper:2181
  b:
    image: wurstmeister/kafka:2.13-2.8.1
    environment:
      KAFKA_ADVERTISED_HOST_NAME: b
      KAFKA_CONTROLLED_SHUTDOWN_ENABLE: "false"
      KAFKA_ZOOKEEPER_CONNECT: keeper:2181
  c:
    image: wurstmeister/kafka:2.13-2.8.1
    environment:
      KAFKA_ADVERTISED_HOST_NAME: c
      KAFKA_CONTROLLED_SHUTDOWN_ENABLE: "false"
      KAFKA_ZOOKEEPER_CONNECT: keeper:2181
