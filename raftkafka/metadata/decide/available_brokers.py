"""The brokers on which new partitions may be placed.

Pure. A fenced broker counts: it copies its replica when it is back. One broker has to be active, because it leads now.
"""

from __future__ import annotations

from raftkafka.metadata.image import Broker, Image
from raftkafka.model.errors import ApiError, ErrorCode


def available_brokers(image: Image) -> list[Broker]:
    """The candidates for placement; empty if no broker could lead."""
    brokers = [
        broker
        for node_id, broker in image.brokers.items()
        if not broker.in_controlled_shutdown and image.takes_replicas(node_id)
    ]
    return brokers if any(broker.active for broker in brokers) else []


def brokers_for(image: Image, replication_factor: int) -> list[Broker]:
    """The available brokers.

    Raises:
        ApiError: INVALID_REPLICATION_FACTOR: there are fewer than `replication_factor`.
    """
    brokers = available_brokers(image)
    if replication_factor > len(brokers):
        leaving = ", ".join(map(str, sorted(image.upkeep.leaving)))
        raise ApiError(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"Replication factor: {replication_factor} larger than available brokers: {len(brokers)}."
            + (f" Brokers that are drained or being removed do not count: {leaving}." if leaving else ""),
        )
    return brokers
