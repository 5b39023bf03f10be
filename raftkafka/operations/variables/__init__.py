"""The environment variables of the Apache, Confluent and Bitnami images of Kafka, as settings of a node. Pure."""
