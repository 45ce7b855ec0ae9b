# The Strimzi image without the operator. The container command runs Kafka's scripts directly.
services:
  kafka:
    image: quay.io/strimzi/kafka:0.47.0-kafka-4.0.0
    command:
      - sh
      - -c
      - >-
        ./bin/kafka-storage.sh format --standalone -t $$(./bin/kafka-storage.sh random-uuid)
        -c ./config/server.properties &&
        ./bin/kafka-server-start.sh ./config/server.properties
        --override advertised.listeners=$${KAFKA_ADVERTISED_LISTENERS}
    ports:
      - "9092:9092"
    environment:
      LOG_DIR: /tmp/logs
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
