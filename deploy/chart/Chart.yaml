apiVersion: v2
name: raftkafka
description: A Kafka-compatible cluster that balances, grows and shrinks by itself
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.28.0-0"
keywords: [kafka, raft, streaming]
