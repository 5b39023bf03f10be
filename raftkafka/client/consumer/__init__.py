"""The consumer, alone or as a member of a group."""

from raftkafka.client.consumer.consumer import DEFAULT_STRATEGY, Consumer

__all__ = ["DEFAULT_STRATEGY", "Consumer"]
