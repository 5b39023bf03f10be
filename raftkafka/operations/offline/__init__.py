"""Tools for the directories of stopped nodes: restoring a cluster, and adopting the logs of Apache Kafka."""
