"""Reads the sizes of another cluster's logs."""

from __future__ import annotations

from functools import partial

from raftkafka.adapters.source.brokers import Brokers, checked
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.source import TopicPartitionTuple
from raftkafka.wire.kafka import client as wire


class Sizes(Brokers):
    """See `ports.source.Source` for the method."""

    async def log_sizes(self, node_id: int) -> dict[TopicPartitionTuple, int]:
        response = await self._of(node_id).request(wire.DESCRIBE_LOG_DIRS, topics=None)
        return await self._options.run(partial(_sizes, checked(response, f"broker {node_id} does not list its logs")))


def _sizes(response: wire.Message) -> dict[TopicPartitionTuple, int]:
    return {
        (topic["name"], each["partition"]): each["size_bytes"]
        for directory in response["log_dirs"]
        for topic in sliced(directory["topics"])
        for each in sliced_rows(topic["partitions"])
        if not each["is_future_key"]
    }
