"""The listeners that speak Kafka's protocol and the native one, to clients and to other nodes."""
