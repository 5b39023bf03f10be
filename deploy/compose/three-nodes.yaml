# Three nodes, of which any one may fail. Programs on this machine connect to localhost:9092, 9094 or 9096, and other
# services of this file to kafka-1:19092. The nodes authenticate each other with a secret:
#
#   docker build --file deploy/Containerfile --tag raftkafka .
#   echo "KAFKA_CLUSTER_SECRET=$(openssl rand -hex 32)" > deploy/compose/.env
#   docker compose --file deploy/compose/three-nodes.yaml up --wait
name: raftkafka-cluster

x-node: &node
  image: raftkafka
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, cub, kafka-ready, -b, "localhost:19092", "2", "5"]
    interval: 10s
    start_period: 30s

x-settings: &settings
  KAFKA_CLUSTER_SECRET: ${KAFKA_CLUSTER_SECRET:?set it to at least 16 random characters}
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_LISTENERS: PLAINTEXT://:19092,HOST://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  kafka-1:
    <<: *node
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:19092,HOST://localhost:9092

  kafka-2:
    <<: *node
    ports: ["127.0.0.1:9094:9092"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:19092,HOST://localhost:9094

  kafka-3:
    <<: *node
    ports: ["127.0.0.1:9096:9092"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:19092,HOST://localhost:9096

volumes:
  data-1:
  data-2:
  data-3:
