"""`kafka-producer-perf-test.sh`."""

from raftkafka.operations.kafka_scripts.producer_perf.command import run

__all__ = ["run"]
