"""The scenario `pipelines`: idempotent producers that keep five requests in flight, as librdkafka does.

The producers react as librdkafka does (`pipelines/producer.py`). One topic has a single replica, the other one moves,
and some runs have a quota. Faults that destroy data, and jumps of the clock, are left out.
"""
