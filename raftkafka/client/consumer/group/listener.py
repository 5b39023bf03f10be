"""Callbacks for changes of a consumer's assignment."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Sequence
from typing import Any

from raftkafka.client.types import TopicPartition


class ConsumerRebalanceListener:
    """Subclass this; the methods may be coroutines.

    They run only inside a poll, `run` or `stop`, when the positions cover only done records. Their exceptions
    propagate from that call. They may call the consumer's `commit`, `seek`, `pause` and `position`.
    """

    def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> Any:
        """Called before partitions are revoked. Commit their offsets here, unless auto-commit is on.

        An eager member revokes all partitions, a cooperative member only those that move.
        """

    def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> Any:
        """Called after every rebalance with the newly assigned partitions, even if there are none."""

    def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> Any:
        """Called when partitions are already lost (session timeout, late poll). Their offsets cannot be committed."""
        return self.on_partitions_revoked(partitions)


async def tell(callback: Callable[[Sequence[TopicPartition]], Any], partitions: Sequence[TopicPartition]) -> None:
    answer = callback(partitions)
    if inspect.isawaitable(answer):
        await answer
