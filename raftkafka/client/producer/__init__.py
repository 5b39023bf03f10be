"""The producer."""

from raftkafka.client.producer.producer import Producer
from raftkafka.client.producer.settings import IN_FLIGHT_MAX

__all__ = ["IN_FLIGHT_MAX", "Producer"]
