"""The client side of Kafka's classic consumer group protocol."""
