"""The brokers of another cluster: their addresses and connections, and the metadata that names them."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from functools import partial
from statistics import median_high
from typing import Any, Final

from raftkafka.adapters.source.connection import BrokerConnection, IssuerDownError, Options
from raftkafka.adapters.source.optional import IgnoredError, OptionalApi
from raftkafka.client.connection.address import Address
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.source import Leader, SourceCluster, SourceTopic
from raftkafka.wire.kafka import client as wire

NAMES_PER_REQUEST: Final = 100
_USUAL_REPLICAS: Final = 3


class Brokers:
    """See `ports.source.Source` for the methods. A request that a broker drops or ignores while it answers Metadata fails
    early, with REQUEST_TIMED_OUT. If the caller sets `needs_answers`, it gets the whole timeout and fails like any other.
    """

    def __init__(self, bootstrap: Sequence[Address], options: Options) -> None:
        self.needs_answers = False
        self._options = options
        self._bootstrap = list(bootstrap)
        self._listed: dict[int, Address] = {}
        self._order = list(bootstrap)
        """Whom to ask when any broker will do. One that fails goes last."""
        self._connections: dict[tuple[Address, bool], BrokerConnection] = {}
        self._optional: dict[tuple[Address, int], OptionalApi] = {}
        self._is_served: dict[int, bool] = {}
        self._is_closed = False

    def close(self) -> None:
        self._is_closed = True
        for connection in self._connections.values():
            connection.close()
        for api in self._optional.values():
            api.close()

    async def metadata(self, topics: Collection[str] | None, *, node_id: int | None = None) -> SourceCluster:
        ask = self._ask_any if node_id is None else self._of(node_id).request
        wanted = None if topics is None else [{"name": each} for each in topics]
        response = await ask(wire.METADATA, topics=wanted, allow_auto_topic_creation=False)
        if not response["brokers"] or (topics and not response["topics"]):
            broker = self._order[0] if node_id is None else f"broker {node_id}"
            self._order.append(self._order.pop(0))
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"{broker} has no metadata yet")
        cluster = await self._options.run(partial(_cluster, response, topics))
        if node_id is None:
            self._list({number: Address(*each) for number, each in cluster.brokers.items()})
        return cluster

    def prefer_another_broker(self) -> None:
        first, *others = self._order
        listed = [each for each in others if each in self._listed.values()]
        self._order = list(dict.fromkeys([*listed, first, *others]))

    def _list(self, brokers: dict[int, Address]) -> None:
        # A broker that is no longer listed keeps its address, because other callers may have older metadata.
        self._listed |= brokers
        known = dict.fromkeys([*brokers.values(), *self._bootstrap])
        self._order = list(dict.fromkeys([*[each for each in self._order if each in known], *known]))

    def _address_of(self, node_id: int) -> Address:
        if node_id not in self._listed:
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"broker {node_id} is not in the metadata")
        return self._listed[node_id]

    def _of(self, node_id: int, *, for_records: bool = False) -> BrokerConnection:
        return self._connection(self._address_of(node_id), for_records=for_records)

    async def _ask_any(self, api: wire.ClientApi, **fields: Any) -> wire.Message:
        failures: list[ApiError] = []
        for address in tuple(self._order):
            try:
                return await self._ask(address, api, **fields)
            except asyncio.CancelledError:
                self._ask_last(address)  # the caller may have run out of patience with it
                raise
            except IgnoredError as error:
                if not self._is_served[api.key]:
                    raise
                failures.insert(0, error)  # the source serves it, so another broker may
            except ApiError as error:
                if error.code is ErrorCode.UNSUPPORTED_VERSION or isinstance(error, IssuerDownError):
                    raise
                self._ask_last(address)
                if error.code is not ErrorCode.NETWORK_EXCEPTION:
                    raise
                failures.append(error)
        raise failures[0]

    async def _ask(self, address: Address, api: wire.ClientApi, **fields: Any) -> wire.Message:
        shared, key = self._connection(address), (address, api.key)
        if api is wire.METADATA or self.needs_answers or self._is_closed:
            return await shared.request(api, **fields)
        if key not in self._optional:
            own = BrokerConnection(address, self._options)
            self._optional[key] = OptionalApi(api, own=own, shared=shared, is_served=self._is_served)
        return await self._optional[key].request(**fields)

    def _ask_last(self, address: Address) -> None:
        self._order = [*[each for each in self._order if each != address], address]

    def _connection(self, address: Address, *, for_records: bool = False) -> BrokerConnection:
        """Fetches have their own, because a broker mutes a connection that exceeds a quota."""
        key = address, for_records
        if key not in self._connections:
            self._connections[key] = BrokerConnection(address, self._options)
            if self._is_closed:
                self._connections[key].close()
        return self._connections[key]


def chunks(names: Collection[str]) -> list[list[str]]:
    every = list(names)
    return [every[at : at + NAMES_PER_REQUEST] for at in range(0, len(every), NAMES_PER_REQUEST)]


def checked(message: wire.Message, problem: str) -> wire.Message:
    if message["error_code"]:
        raise ApiError(message["error_code"], problem)
    return message


def _cluster(response: wire.Message, asked: Collection[str] | None) -> SourceCluster:
    """It has exactly the topics that were asked for, whatever the broker has listed."""
    brokers = {each["node_id"]: (each["host"], each["port"]) for each in response["brokers"]}
    topics = {each["name"]: _topic(each, brokers) for each in sliced(response["topics"]) if each["name"]}
    if asked is not None:
        omitted = ErrorCode.LEADER_NOT_AVAILABLE
        topics = {each: topics.get(each) or SourceTopic(name=each, error_code=omitted) for each in sliced(asked)}
    return SourceCluster(cluster_id=response["cluster_id"] or "", brokers=brokers, topics=topics)


def _topic(found: wire.Message, brokers: Collection[int]) -> SourceTopic:
    rows = {each["partition"]: each for each in found["partitions"]}
    leaders = [
        Leader(row["leader_id"], -1 if row["leader_epoch"] is None else row["leader_epoch"])
        if (row := rows.get(index))
        else Leader(-1, -1)
        for index in sliced_rows(range(len(rows)))
    ]
    return SourceTopic(
        name=found["name"],
        topic_id=found["topic_id"] or NO_TOPIC_ID,
        error_code=found["error_code"],
        is_internal=found["is_internal"],
        replication_factor=_replication_factor(found["partitions"], brokers),
        leaders=tuple(leaders),
    )


def _replication_factor(partitions: Sequence[wire.Message], brokers: Collection[int]) -> int:
    """A partition that moves lists its old and its new replicas, and only lagging replicas on live brokers betray that.

    Without a partition at rest, the result is rather too low than too high: the status names a replica that a mirror lacks.
    """
    at_rest, others = [], []
    for each in sliced_rows(partitions):
        replicas, isr = each["replica_nodes"], each["isr_nodes"]
        lagging = len(replicas) > len(isr) and sum([one in brokers and one not in isr for one in replicas])
        if lagging:
            others.append(min(len(replicas) - lagging, _USUAL_REPLICAS))
        else:
            at_rest.append(len(replicas))
    return median_high(at_rest or others or [0])
