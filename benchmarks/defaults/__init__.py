"""raftkafka beside Apache Kafka, each with its default settings: raftkafka syncs before it acknowledges, Kafka does not."""
