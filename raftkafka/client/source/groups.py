"""Reads the groups of another cluster, and their offsets. Layer 3."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from functools import partial
from typing import Final

from raftkafka.client.connection.address import Address
from raftkafka.client.source.brokers import Brokers, checked, chunks
from raftkafka.client.source.connection import BrokerConnection
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.ports.source import AT_THE_END, GroupOffsets, SourceGroup
from raftkafka.wire.kafka import client as wire

_IDLE: Final = (None, "", "Empty", "Dead")

_Committed = dict[str, GroupOffsets | ApiError]


class Groups(Brokers):
    """See `ports.source.Source` for the methods."""

    async def groups(self, node_id: int) -> dict[str, SourceGroup]:
        response = checked(await self._of(node_id).request(wire.LIST_GROUPS), f"broker {node_id} cannot list groups")
        return await self._options.run(
            lambda: {
                each["group_id"]: SourceGroup(
                    node_id, (each["group_type"] or "classic").lower(), each["group_state"] not in _IDLE
                )
                for each in sliced(response["groups"])
            }
        )

    async def coordinator(self, group: str) -> int:
        """In a cluster that never had a group, this would create the offsets topic. Callers rule that out."""
        found = checked(await self._ask_any(wire.FIND_COORDINATOR, key=group), _offsets_problem(group))
        self._listed[found["node_id"]] = Address(found["host"], found["port"])
        return int(found["node_id"])

    async def committed(self, groups: Mapping[str, SourceGroup], *, stable_in: Collection[str] = ()) -> _Committed:
        found: _Committed = {}
        by_coordinator: dict[tuple[int, bool], list[str]] = {}
        for name, group in groups.items():
            by_coordinator.setdefault((group.coordinator, group.kind == "share"), []).append(name)

        async def ask(node_id: int, are_share_groups: bool, names: list[str]) -> None:
            try:
                for some in chunks(names):
                    if are_share_groups:
                        found.update(await self._start_offsets(self._of(node_id), some, stable_in))
                    else:
                        found.update(await self._offsets_of(self._of(node_id), some, stable_in))
                missing = ApiError(ErrorCode.NOT_COORDINATOR, f"broker {node_id} has not answered in full")
            except ApiError as error:
                missing = error
            found.update({each: missing for each in names if each not in found})

        await asyncio.gather(*[ask(*key, names) for key, names in by_coordinator.items()])
        return {name: found[name] for name in groups}

    async def _offsets_of(self, broker: BrokerConnection, names: list[str], stable_in: Collection[str]) -> _Committed:
        if await broker.serves(wire.OFFSET_FETCH_OF_MANY):
            wanted = [{"group_id": each, "topics": None} for each in names]
            response = await broker.request(wire.OFFSET_FETCH_OF_MANY, groups=wanted, require_stable=bool(stable_in))
            groups = response["groups"]
        else:
            ask = partial(broker.request, wire.OFFSET_FETCH, topics=None, require_stable=bool(stable_in))
            groups = [{**await ask(group_id=each), "group_id": each} for each in names]
        return await self._options.run(partial(_committed, groups, "name", "committed_offset", stable_in))

    async def _start_offsets(
        self, broker: BrokerConnection, names: list[str], stable_in: Collection[str]
    ) -> _Committed:
        """Kafka often takes two seconds for a request that names several groups."""
        groups = []
        for name in names:
            wanted = [{"group_id": name, "topics": None}]
            groups += (await broker.request(wire.DESCRIBE_SHARE_GROUP_OFFSETS, groups=wanted))["groups"]
        return await self._options.run(partial(_start_offsets, groups, stable_in))


def _offsets_problem(group: str) -> str:
    return f"cannot read the offsets of group {group!r}"


def _committed(groups: list[wire.Message], topic_key: str, offset_key: str, stable_in: Collection[str]) -> _Committed:
    found: _Committed = {}
    for group in sliced(groups):
        problem = _offsets_problem(group["group_id"])
        try:
            found[group["group_id"]] = {
                (topic[topic_key], each["partition"]): (each[offset_key], each.get("metadata") or "")
                for topic in checked(group, problem)["topics"]
                for each in sliced(topic["partitions"])
                if each["error_code"] is not ErrorCode.UNSTABLE_OFFSET_COMMIT or topic[topic_key] in stable_in
                if checked(each, problem)[offset_key] >= 0
            }
        except ApiError as error:
            found[group["group_id"]] = error
    return found


def _start_offsets(groups: list[wire.Message], stable_in: Collection[str]) -> _Committed:
    """Kafka stores a start offset lazily, so it may lie below records that are all finished."""
    for topic in sliced([each for group in groups for each in group["topics"] if each["topic_name"] in stable_in]):
        for each in topic["partitions"]:
            if each["lag"] == 0 and each["start_offset"] >= 0:
                each["start_offset"] = AT_THE_END
    return _committed(groups, "topic_name", "start_offset", ())
