"""The step that acquires the records of a share group.

A broker may spread the available records over several responses, and Kafka's first ones are empty while it loads a
share-partition. The step therefore fetches until nothing is left, unless it tests the limit of a single partition.
It does not test a limit that depends on measured time.
"""

from __future__ import annotations

from typing import Any, Final

from tests.conformance.histories.batches import excerpted, excerpts, record_offsets
from tests.conformance.histories.client import Answer, Client, about, error
from tests.conformance.histories.dice import Dice
from tests.conformance.histories.step import step
from tests.conformance.histories.steps.share_acknowledge import TYPES, SessionStep, by_partition, may_name, rows_of
from tests.conformance.histories.steps.share_rest import notice_topics, records_at_rest, state_is_stored
from tests.conformance.histories.workers import Partition, ShareGroup, Worker, runs

PLENTY: Final = 500
NATIVE_MODE: Final = 2
"""Only the native protocol has this acquire mode."""
_NO_LIMITS: Final = {"max_wait_ms": 0, "min_bytes": 0, "max_bytes": 0, "max_records": 0, "batch_size": 0}


def _shown(counts: dict[int, int]) -> list[list[int]]:
    """Each range of offsets with its delivery count."""
    by_count = {count: [at for at, each in counts.items() if each == count] for count in set(counts.values())}
    return sorted([[*run, count] for count, offsets in by_count.items() for run in runs(offsets)])


async def _stored_batch(client: Client, partition: Partition, offset: int) -> bytes:
    rows = [{"partition": partition[1], "fetch_offset": offset, "partition_max_bytes": 1}]
    topics = [{"topic_id": partition[0], "partitions": rows}]
    found = await client.ask("Fetch", 13, replica_id=-1, session_epoch=-1, max_wait_ms=0, max_bytes=1, topics=topics)
    return bytes(found.responses[0].partitions[0].records or b"")


async def _check_excerpts(client: Client, seen: dict[Partition, Answer], found: Any, *, shows_first: bool) -> None:
    """An excerpt must have exactly the acquired records of its batch, as the log has them."""
    for partition, row in by_partition(found).items():
        acquired = {at for each in row.acquired_records for at in range(each.first_offset, each.last_offset + 1)}
        for base, excerpt in excerpts(bytes(row.records or b"")):
            log = await _stored_batch(client, partition, min([at for at in acquired if at >= base], default=base))
            own, offsets = seen[partition], excerpted(base, excerpt, log)
            if offsets != sorted(acquired & record_offsets(log)):
                own["wrong_excerpt"] = base
            elif shows_first and not own["acquired"]:
                own["excerpts"] = [*own.get("excerpts", ()), offsets]


@step
class ShareFetch(SessionStep):
    weight = 3
    places: list[str]
    """They are added to the session."""
    forgets: str | None = None
    max_records: int = PLENTY
    mode: int = 0
    id_age: int = 0
    renews_with_limits: bool = False

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        if mode := dice.odd(0.01, 0, NATIVE_MODE, NATIVE_MODE, NATIVE_MODE + 1):
            # Kafka notices the mode late, and it is open whether it has applied acknowledgements by then.
            return {"group": dice.share_group(), "member": dice.worker(), "places": dice.places(), "mode": mode}
        return cls.draw_session(dice) | {
            **({"types": ""} if dice.chance(0.6) else {}),
            "places": dice.places(),
            "forgets": dice.odd(0.1, None, dice.place()),
            "max_records": dice.odd(0.04, dice.choice((PLENTY, PLENTY, 1, 2, 3)), 0),
            "mode": dice.randrange(2),
            "id_age": dice.age(),
            "renews_with_limits": dice.odd(0.1, False, True),
        }

    @property
    def finishes_batches(self) -> bool:
        return not self.mode or self.version < 2

    def _may_get_portion(self, group: ShareGroup, worker: Worker) -> bool:
        """Whether raftkafka may leave records to other members, if it finds the jobs slow. It leaves no fetch empty."""
        is_shared = any(each is not worker and each.reads & worker.reads for each in group.workers.values())
        return self.finishes_batches and self.max_records > 1 and group.has_pace and is_shared

    def _session(self, client: Client, worker: Worker, old: set[Partition]) -> set[Partition]:
        """The partitions of the session after this request. At its end, Kafka releases records only in those."""
        reads = old | {client.partition(each, self.id_age) for each in self.places}
        reads = reads - {client.partition(each) for each in [self.forgets] if each} | worker.holds
        return {each for each in reads if may_name(client, each)}

    async def _first_response(self, client: Client, worker: Worker, values: dict[str, Any]) -> Any:
        """A session belongs to the connection that opens it."""
        if values["share_session_epoch"]:
            return await self.ask(client, **values)
        if (sender := self.sender(client)) not in worker.links:
            worker.links[sender] = await sender.borrow()
        worker.links[sender].send(self.api, self.version, **values)
        return await worker.links[sender].receive()

    async def play(self, client: Client) -> Answer:
        group = client.shares[self.group]
        await notice_topics(client, self.group)
        worker = group.workers[self.member]
        values = self.identity(client, worker.session_epoch)
        epoch, batches = values["share_session_epoch"], self.batches(client)
        old = worker.reads if epoch else set()
        reads = self._session(client, worker, old) | batches.keys()
        values |= {"max_wait_ms": 0, "min_bytes": 1, "max_bytes": 1 << 20}
        values |= {"max_records": self.max_records, "batch_size": PLENTY, "share_acquire_mode": self.mode}
        values |= _NO_LIMITS if self.renews and not self.renews_with_limits else {}
        # With rights, another sender may have been refused a partition of the session.
        added = reads if client.broker.has_rights else (reads - old) | batches.keys()
        forgotten = [{"topic_id": topic_id, "partitions": [index]} for topic_id, index in old - reads]
        topics = rows_of(sorted(added, key=client.place), batches)
        asking = self._first_response(client, worker, values | {"topics": topics, "forgotten_topics_data": forgotten})
        found = await self.respond(client, worker, asking)
        answer = {"error": error(found.error_code)}
        if not found.error_code:
            codes = {partition: row.acknowledge_error_code for partition, row in by_partition(found).items()}
            answer |= self.acknowledged(client, batches, codes) | {"lock_ms": found.acquisition_lock_timeout_ms}
            worker.reads = reads
            self.advance(group, worker, epoch)
            if worker.session_epoch and not self.renews:
                answer |= await self._collect(client, worker, values, found, bool(batches))
        elif self.mode >= NATIVE_MODE and answer["error"] == "UNKNOWN_SERVER_ERROR":
            worker.reads = reads  # the session has taken the request
            self.advance(group, worker, epoch)
        return answer | await records_at_rest(client, self.group, has_released=epoch == -1)

    async def _collect(
        self, client: Client, worker: Worker, values: dict[str, Any], found: Any, has_acknowledged: bool
    ) -> Answer:
        """In Kafka, it is left to chance whether a request gets the records that it has just released."""
        seen = {each: {"fetch_error": "NONE", "acquired": {}, "markers": []} for each in worker.reads}
        is_limited = self.max_records < PLENTY
        is_certain = not has_acknowledged and (len(worker.reads) == 1 or not is_limited)
        answer = {}
        if is_certain and self._may_get_portion(client.shares[self.group], worker):
            is_certain, answer = False, {"may_get_portion": True}
        # Kafka may first have to load the state, and then to notice a new log start.
        patience = 2 if client.broker.is_kafka else 0
        while True:
            await _check_excerpts(client, seen, found, shows_first=is_certain)
            count, markers = self._take(worker, seen, found, shows_first=is_certain)
            if markers:
                await self._acknowledge_gaps(client, worker, markers)
            if count and is_certain and is_limited:
                break
            if not count and not markers:
                if (patience := patience - 1) < 0:
                    break
                if patience:
                    await state_is_stored(client, self.group)
            values["share_session_epoch"], worker.session_epoch = worker.session_epoch, worker.session_epoch + 1
            found = await self.ask(client, topics=[], forgotten_topics_data=[], **values)
            if found.error_code:
                return {"later error": error(found.error_code)}
        for partition, each in sorted(seen.items(), key=lambda item: client.place(item[0])):
            answer |= about(client.place(partition), each | {"acquired": _shown(each["acquired"])})
        return answer

    def _take(
        self, worker: Worker, seen: dict[Partition, Answer], found: Any, *, shows_first: bool
    ) -> tuple[int, dict[Partition, list[int]]]:
        """The number of records in a response, and its acquired offsets that have no record."""
        total, markers = 0, {}
        for partition, row in by_partition(found).items():
            own, present = seen.setdefault(partition, {"acquired": {}}), record_offsets(bytes(row.records or b""))
            if row.error_code and own.get("fetch_error", "NONE") == "NONE":
                own["fetch_error"] = error(row.error_code)
            counts = {
                offset: each.delivery_count
                for each in row.acquired_records
                for offset in range(each.first_offset, each.last_offset + 1)
            }
            if missing := sorted(counts.keys() - present):
                markers[partition] = missing
                own["markers"] += missing
            if counts := {offset: count for offset, count in counts.items() if offset in present}:
                own |= {"first_response": _shown(counts)} if shows_first and not own["acquired"] else {}
                own["acquired"] |= counts
                worker.held[partition] |= counts
                total += len(counts)
                if not self.finishes_batches and total > self.max_records:
                    own["exceeds_limit"] = True
        return total, markers

    async def _acknowledge_gaps(self, client: Client, worker: Worker, markers: dict[Partition, list[int]]) -> None:
        """As a client does."""
        batches = {at: [(*run, [TYPES["gap"]]) for run in runs(offsets)] for at, offsets in markers.items()}
        values = {"group_id": client.name(self.group), "member_id": self.member, "topics": rows_of(batches, batches)}
        await client.ask("ShareAcknowledge", 1, share_session_epoch=worker.session_epoch, **values)
        worker.session_epoch += 1
