"""Reads the groups of another cluster, and their offsets.

A broker serves one request at a time on each connection, and a request often names only one group. Distant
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
from typing import Final, NamedTuple

from raftkafka.adapters.source.brokers import NAMES_PER_REQUEST, Brokers, checked
from raftkafka.adapters.source.connection import BrokerConnection, Options
from raftkafka.adapters.source.offset_requests import (
    Committed,
    fetch_offsets,
    fetch_start_offsets,
    insist,
    is_too_large,
    offsets_problem,
)
from raftkafka.adapters.source.retrials import Retrials
from raftkafka.client.connection.address import Address
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.source import GroupOffsets, SourceGroup
from raftkafka.wire.kafka import client as wire

LANES_MAX: Final = 32
"""The coordinators share these in proportion to their groups. Each gets at least one."""
RETRIAL_LANES: Final = 4
"""Further lanes of a broker, for groups that have failed."""
REQUESTS_PER_LANE: Final = 4
"""Fewer requests are not worth another connection."""
RESPONSE_BYTES: Final = 4 << 20
"""Groups share a request as long as their last responses together stay below this size."""
PLACES_PER_REQUEST: Final = 4_000

_LISTING: Final = -1
"""The lane for ListGroups."""
_ROW_BYTES: Final = 20
_SMALL_BYTES: Final = RESPONSE_BYTES // NAMES_PER_REQUEST
_IDLE: Final = (None, "", "Empty", "Dead")


class _Queue(NamedTuple):
    """Groups that are read together."""

    node_id: int
    has_share_groups: bool
    has_suspects: bool


class Groups(Brokers):
    """See `ports.source.Source` for the methods."""

    def __init__(self, bootstrap: Sequence[Address], options: Options) -> None:
        super().__init__(bootstrap, options)
        self._lanes: dict[tuple[Address, int], BrokerConnection] = {}
        self._finding: set[int] = set()
        """The lanes on which a coordinator is being looked up."""
        self._large: dict[str, int] = {}
        """The bytes of the groups that exceed _SMALL_BYTES."""
        self._suspects: dict[str, ApiError] = {}
        """The groups whose last request has failed as a whole, the latest last. Each is asked alone, in a retrial."""
        self._silent: dict[int, ApiError] = {}
        """The brokers whose last ListGroups got no response. Each is asked in a retrial."""
        self._retrials = Retrials()

    def close(self) -> None:
        super().close()
        self._retrials.close()
        for lane in self._lanes.values():
            lane.close()

    def _lane(self, address: Address, index: int) -> BrokerConnection:
        if (address, index) not in self._lanes:
            self._lanes[address, index] = BrokerConnection(address, self._options)
            if self._is_closed:
                self._lanes[address, index].close()
        return self._lanes[address, index]

    async def groups(self, node_id: int) -> dict[str, SourceGroup]:
        lane, responses = self._lane(self._address_of(node_id), _LISTING), list[wire.Message]()
        failure = self._silent.get(node_id)

        async def ask() -> None:
            nonlocal failure
            try:
                responses.append(await insist(lane, wire.LIST_GROUPS))
                self._silent.pop(node_id, None)
            except ApiError as error:
                failure = self._silent[node_id] = error

        await (ask() if failure is None else self._retrials.run(node_id, ask))
        if not responses:
            assert failure is not None
            raise ApiError(failure.code, failure.message)
        response = responses[0]
        # With this code, raftkafka still lists its own groups. The caller finds the partition without a leader itself.
        if response["error_code"] != ErrorCode.COORDINATOR_NOT_AVAILABLE or not response["groups"]:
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
        found = checked(response, offsets_problem(group))
        self._listed[found["node_id"]] = Address(found["host"], found["port"])
        return int(found["node_id"])

    async def committed(self, groups: Mapping[str, SourceGroup], *, stable_in: Collection[str] = ()) -> Committed:
        suspects = {name: each for name, each in self._suspects.items() if name in groups}
        found: Committed = dict(suspects)
        queues: dict[_Queue, list[str]] = {}

        def sort() -> None:
            for name in sliced(dict.fromkeys([*suspects, *groups])):
                queue = _Queue(groups[name].coordinator, groups[name].kind == "share", name in suspects)
                queues.setdefault(queue, []).append(name)

        async def ask(queue: _Queue, names: list[str]) -> None:
            lanes_max = max(1, LANES_MAX * len(names) // len(groups))
            try:
                await self._read(queue, names, stable_in, found, lanes_max=lanes_max)
                missing = ApiError(ErrorCode.NOT_COORDINATOR, f"broker {queue.node_id} has not answered in full")
            except ApiError as error:
                missing = error
            found.update({each: missing for each in names if each not in found})

        await self._options.run(sort)
        await asyncio.gather(
            *[
                self._retrials.run(queue, partial(ask, queue, names)) if queue.has_suspects else ask(queue, names)
                for queue, names in queues.items()
            ]
        )
        return {name: found[name] for name in groups}

    async def _read(
        self, queue: _Queue, names: list[str], stable_in: Collection[str], found: Committed, *, lanes_max: int
    ) -> None:
        """Put the offsets into `found`. Raises ApiError if all lanes have failed before the last request."""
        address, first = self._address_of(queue.node_id), LANES_MAX * queue.has_suspects
        # Kafka often takes two seconds for a request that names several share groups.
        is_plain = not queue.has_share_groups and not queue.has_suspects
        names_many = await self._lane(address, first).serves(wire.OFFSET_FETCH_OF_MANY) and is_plain
        waiting = deque(await self._options.run(partial(self._requests, names, names_many=names_many)))
        fetch = fetch_start_offsets if queue.has_share_groups else fetch_offsets
        failures: list[ApiError] = []

        async def drain(lane: BrokerConnection) -> None:
            """A lane ends at its first failure, so that a silent broker costs one timeout."""
            some: list[str] = []
            try:
                # A broker may limit its connections. A lane that does not open leaves the requests to the others.
                await lane.serves(wire.OFFSET_FETCH)
                while waiting:
                    some = waiting.popleft()
                    answers = await fetch(lane, some, stable_in, self._options.run)
                    if len(some) > 1:
                        waiting.extend([[each] for each in some if is_too_large(answers.get(each))])
                        answers = {name: each for name, each in answers.items() if not is_too_large(each)}
                    elif not queue.has_share_groups and is_too_large(answers.get(some[0])):
                        answers[some[0]] = await self._in_pages(lane, some[0], stable_in)
                    found.update(answers)
                    await self._options.run(partial(self._measure, answers))
            except ApiError as error:
                failures.append(error)
                for name in some:
                    self._suspects.pop(name, None)
                    found[name] = self._suspects[name] = ApiError(error.code, error.message)

        lanes = RETRIAL_LANES if queue.has_suspects else min(lanes_max, ceil(len(waiting) / REQUESTS_PER_LANE))
        await asyncio.gather(*[drain(self._lane(address, first + each)) for each in range(min(lanes, len(waiting)))])
        if waiting:
            raise failures[-1]

    def _requests(self, names: list[str], *, names_many: bool) -> list[list[str]]:
        requests: list[list[str]] = []
        left_bytes = 0
        for name in sliced(names):
            size = self._large.get(name, _SMALL_BYTES) if names_many else RESPONSE_BYTES
            if size > left_bytes:
                requests.append([])
                left_bytes = RESPONSE_BYTES
            requests[-1].append(name)
            left_bytes -= size
        return requests

    def _measure(self, answers: Committed) -> None:
        for name, offsets in sliced(answers.items()):
            rows = [] if isinstance(offsets, ApiError) else list(offsets.values())
            size = sum([_ROW_BYTES + len(metadata) for _, metadata in sliced_rows(rows)])
            self._suspects.pop(name, None)
            self._large.pop(name, None)
            if size > _SMALL_BYTES:
                self._large[name] = size

    async def _in_pages(self, lane: BrokerConnection, name: str, stable_in: Collection[str]) -> GroupOffsets | ApiError:
        """The offsets of a group that do not fit in one response. raftkafka limits that to 8 million characters."""
        topics = (await self.metadata(None)).topics.values()
        places = await self._options.run(lambda: [(t.name, p) for t in sliced(topics) for p in range(len(t.leaders))])
        pages = [places[at : at + PLACES_PER_REQUEST] for at in range(0, len(places), PLACES_PER_REQUEST)]
        found: GroupOffsets = {}
        while pages:
            page = pages.pop()
            answers = await fetch_offsets(lane, [name], stable_in, self._options.run, only=page)
            if not isinstance(answer := answers.get(name, ApiError(ErrorCode.NOT_COORDINATOR)), ApiError):
                found |= answer
            elif is_too_large(answer) and len(page) > 1:
                pages += [page[: len(page) // 2], page[len(page) // 2 :]]
            else:
                return answer
        return found
