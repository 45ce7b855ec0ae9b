# Based on the image's example: a scalable broker service, reached through the host's address and
# the published port. Works for one broker with a fixed port. The container creates the topics.
version: '2'
services:
  zookeeper:
    image: wurstmeister/zookeeper
    ports:
      - "2181:2181"
  kafka:
    image: wurstmeister/kafka:2.12-2.3.0
    ports:
      - "9094:9092"
    environment:
      KAFKA_ADVERTISED_HOST_NAME: 192.168.99.100
      KAFKA_CREATE_TOPICS: "orders:3:1,payments:1:2:compact"
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_LOG_DIRS: /kafka/logs
      KAFKA_HEAP_OPTS: "-Xmx512M"
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      - kafka-logs:/kafka/logs
volumes:
  kafka-logs:
