"""Workers that empty a queue: a share group of raftkafka or Apache Kafka, or a quorum queue of RabbitMQ."""
