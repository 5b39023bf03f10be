# One node. Programs on this machine connect to localhost:9092, and other services of this file to kafka:19092.
#
#   docker compose --file deploy/compose/one-node.yaml up --wait
name: raftkafka

services:
  kafka:
    image: raftkafka
    pull_policy: build
    build: { context: ../.., dockerfile: deploy/Containerfile }
    read_only: true
    cap_drop: [ALL]
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:19092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT
    healthcheck:
      test: [CMD, cub, kafka-ready, -b, "localhost:19092", "1", "5"]
      interval: 10s
      start_period: 30s

volumes:
  data:
