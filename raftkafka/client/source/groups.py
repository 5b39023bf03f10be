"""Reads the groups of another cluster, and their offsets.

Layer 3. A broker serves one request at a time on each connection, and a request often names only one group. Distant
groups are therefore read on several connections, called lanes.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from math import ceil
from typing import Any, Final

from raftkafka.client.connection.address import Address
from raftkafka.client.source.brokers import NAMES_PER_REQUEST, Brokers, checked
from raftkafka.client.source.connection import BrokerConnection, HungUpError, Options
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.source import AT_THE_END, GroupOffsets, SourceGroup
from raftkafka.wire.kafka import client as wire

LANES_MAX: Final = 32
"""The coordinators share these in proportion to their groups. Each gets at least one."""
REQUESTS_PER_LANE: Final = 4
"""Fewer requests are not worth another connection."""
RESPONSE_BYTES: Final = 4 << 20
"""Groups share a request as long as their last responses together stay below this size."""

_ROW_BYTES: Final = 20
_SMALL_BYTES: Final = RESPONSE_BYTES // NAMES_PER_REQUEST
_IDLE: Final = (None, "", "Empty", "Dead")

_Committed = dict[str, GroupOffsets | ApiError]


class Groups(Brokers):
    """See `ports.source.Source` for the methods."""

    def __init__(self, bootstrap: Sequence[Address], options: Options) -> None:
        super().__init__(bootstrap, options)
        self._lanes: dict[tuple[Address, int], BrokerConnection] = {}
        self._finding: set[int] = set()
        """The lanes on which a coordinator is being looked up."""
        self._large: dict[str, int] = {}
        """The bytes of the groups that exceed _SMALL_BYTES."""
        self._suspects: dict[str, int] = {}
        """The groups whose last request has failed, with the number of that failure. They are asked alone and last."""
        self._failures = count(1)

    def close(self) -> None:
        super().close()
        for lane in self._lanes.values():
            lane.close()

    def _lane(self, address: Address, index: int) -> BrokerConnection:
        if (address, index) not in self._lanes:
            self._lanes[address, index] = BrokerConnection(address, self._options)
            if self._is_closed:
                self._lanes[address, index].close()
        return self._lanes[address, index]

    async def groups(self, node_id: int) -> dict[str, SourceGroup]:
        response = await _request(self._lane(self._address_of(node_id), 0), wire.LIST_GROUPS)
        checked(response, f"broker {node_id} cannot list groups")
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
        index = next(each for each in count() if each not in self._finding)
        response = None
        self._finding.add(index)
        try:
            if 0 < index < LANES_MAX:
                with suppress(ApiError):
                    response = await self._lane(self._order[0], index).request(wire.FIND_COORDINATOR, key=group)
            response = response or await self._ask_any(wire.FIND_COORDINATOR, key=group)
        finally:
            self._finding.remove(index)
        found = checked(response, _offsets_problem(group))
        self._listed[found["node_id"]] = Address(found["host"], found["port"])
        return int(found["node_id"])

    async def committed(self, groups: Mapping[str, SourceGroup], *, stable_in: Collection[str] = ()) -> _Committed:
        found: _Committed = {}
        by_coordinator: dict[tuple[int, bool], list[str]] = {}
        for name, group in groups.items():
            by_coordinator.setdefault((group.coordinator, group.kind == "share"), []).append(name)

        async def ask(node_id: int, are_share_groups: bool, names: list[str]) -> None:
            lanes_max = max(1, LANES_MAX * len(names) // len(groups))
            try:
                address = self._address_of(node_id)
                await self._read(
                    address, names, stable_in, found, are_share_groups=are_share_groups, lanes_max=lanes_max
                )
                missing = ApiError(ErrorCode.NOT_COORDINATOR, f"broker {node_id} has not answered in full")
            except ApiError as error:
                missing = error
            found.update({each: missing for each in names if each not in found})

        await asyncio.gather(*[ask(*key, names) for key, names in by_coordinator.items()])
        return {name: found[name] for name in groups}

    async def _read(
        self,
        address: Address,
        names: list[str],
        stable_in: Collection[str],
        found: _Committed,
        *,
        are_share_groups: bool,
        lanes_max: int,
    ) -> None:
        """Put the offsets into `found`. Raises ApiError if all lanes have failed before the last request."""
        # Kafka often takes two seconds for a request that names several share groups.
        names_many = await self._lane(address, 0).serves(wire.OFFSET_FETCH_OF_MANY) and not are_share_groups
        waiting = deque(await self._options.run(partial(self._requests, names, names_many=names_many)))
        failures: list[ApiError] = []

        async def drain(lane: BrokerConnection) -> None:
            """A lane ends at its first failure, so that a silent broker costs one timeout."""
            try:
                # A broker may limit its connections. A lane that does not open leaves the requests to the others.
                await lane.serves(wire.OFFSET_FETCH)
            except ApiError as error:
                failures.append(error)
                return
            while waiting:
                some = waiting.popleft()
                try:
                    answers = await self._offsets(lane, some, stable_in, are_share_groups=are_share_groups)
                except ApiError as error:
                    if error.code is ErrorCode.MESSAGE_TOO_LARGE and len(some) > 1:
                        waiting.extend([[each] for each in some])
                        continue
                    found.update(dict.fromkeys(some, error))
                    self._suspects |= dict.fromkeys(some, next(self._failures))
                    if error.code is not ErrorCode.MESSAGE_TOO_LARGE:
                        failures.append(error)
                        return
                else:
                    found.update(answers)
                    await self._options.run(partial(self._measure, answers))

        lanes = min(lanes_max, ceil(len(waiting) / REQUESTS_PER_LANE))
        await asyncio.gather(*[drain(self._lane(address, index)) for index in range(lanes)])
        if waiting:
            raise failures[-1]

    def _requests(self, names: list[str], *, names_many: bool) -> list[list[str]]:
        requests: list[list[str]] = []
        left_bytes = 0
        for name in sliced(sorted(names, key=lambda each: self._suspects.get(each, 0))):
            is_alone = not names_many or name in self._suspects
            size = RESPONSE_BYTES if is_alone else self._large.get(name, _SMALL_BYTES)
            if size > left_bytes:
                requests.append([])
                left_bytes = RESPONSE_BYTES
            requests[-1].append(name)
            left_bytes -= size
        return requests

    def _measure(self, answers: _Committed) -> None:
        for name, offsets in sliced(answers.items()):
            rows = [] if isinstance(offsets, ApiError) else list(offsets.values())
            size = sum([_ROW_BYTES + len(metadata) for _, metadata in sliced_rows(rows)])
            self._suspects.pop(name, None)
            self._large.pop(name, None)
            if size > _SMALL_BYTES:
                self._large[name] = size

    async def _offsets(
        self, lane: BrokerConnection, names: list[str], stable_in: Collection[str], *, are_share_groups: bool
    ) -> _Committed:
        wanted = [{"group_id": each, "topics": None} for each in names]
        if are_share_groups:
            response = await _request(lane, wire.DESCRIBE_SHARE_GROUP_OFFSETS, groups=wanted)
            return await self._options.run(partial(_start_offsets, response["groups"], stable_in))
        ask = partial(_request, lane, require_stable=bool(stable_in))
        if await lane.serves(wire.OFFSET_FETCH_OF_MANY):
            groups = (await ask(wire.OFFSET_FETCH_OF_MANY, groups=wanted))["groups"]
        else:
            groups = [{**await ask(wire.OFFSET_FETCH, **each), "group_id": each["group_id"]} for each in wanted]
        return await self._options.run(partial(_committed, groups, "name", "committed_offset", stable_in))


async def _request(lane: BrokerConnection, api: wire.ClientApi, **fields: Any) -> wire.Message:
    """A broker that accepts a new connection, and closes that too on this request, is taken to refuse the request."""
    with suppress(HungUpError):
        return await lane.request(api, **fields)
    await lane.serves(api)
    try:
        return await lane.request(api, **fields)
    except HungUpError:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"{lane.address} closes the connection on {api.name}") from None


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
