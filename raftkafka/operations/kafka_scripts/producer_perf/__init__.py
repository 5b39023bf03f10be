"""`kafka-producer-perf-test.sh`. Layer 5."""

from raftkafka.operations.kafka_scripts.producer_perf.command import run

__all__ = ["run"]
