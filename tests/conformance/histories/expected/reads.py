"""The listed differences in Fetch and ListOffsets."""

from __future__ import annotations

import re
import zlib
from math import inf
from typing import Final

from tests.conformance.histories.batches import batch
from tests.conformance.histories.client import Answer, about
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.logs import NOW, Batch, Log, Logs
from tests.conformance.histories.expected.predicting import Predictions, predicts
from tests.conformance.histories.steps.lookups import LARGEST_TIME, LATEST

_HEADER_BYTES: Final = 61
_WRONG_DELTAS: Final = ("offset deltas with a gap", "offset deltas all 0")
_ODD_HEADER: Final = "header name not UTF-8"
_ODD_ATTRIBUTE: Final = "log append time"


def _log(found: Difference) -> Log | None:
    """None if Kafka has not read the partition."""
    is_read = found.kafkas_answer.get(f"{found.subject} error") == "NONE"
    return Logs(found.our_past).get(found.place) if is_read else None


def _lookup(found: Difference, log: Log) -> Answer:
    """The first readable record that has at least the wanted time, or the largest."""
    times, wanted = log.times(committed=found.step.committed), found.step.time
    if wanted == LARGEST_TIME:
        every = log.times(committed=False).values()
        if NOW in times.values():
            return about(found.place, {"offset": None, "time": NOW, "leader_epoch": 0})
        if not every and log.start < log.visible_end(committed=found.step.committed):
            return about(found.place, {"offset": log.start, "time": "none", "leader_epoch": 0})
        wanted = inf if NOW in every else max(every, default=0)
    offset = next((at for at, time in times.items() if time == NOW or time >= wanted), -1)
    epoch = 0 if offset >= 0 and found.step.version >= 4 else -1
    return about(found.place, {"offset": offset, "time": times.get(offset, "none"), "leader_epoch": epoch})


def _checksum(stored: Batch) -> str:
    """The checksum of the records as the producer has sent them, with the right offset deltas."""
    odd = None if stored.step.odd in _WRONG_DELTAS else stored.step.odd
    plain = {"writer": (-1, -1, -1), "transactional": False, "compression": "none"}
    whole = batch(stored.step.times, b"batch %d" % stored.number, odd=odd, **plain)
    return f"{zlib.crc32(whole[_HEADER_BYTES:]):08x}"


def _as_sent(found: Difference, *oddities: str) -> Predictions:
    """Kafka shows other records in a batch with such an oddity, or finds another one by time."""
    if (log := _log(found)) is None or not (odd := [each for each in log.batches if each.step.odd in oddities]):
        return
    if found.field == "batches":
        lines = {int(line.partition("-")[0]): line for line in found.kafkas}
        is_affected = any(each.offset in lines and _checksum(each) not in lines[each.offset] for each in odd)
        for each in log.batches:
            if each.offset in lines and each.step.odd in (*_WRONG_DELTAS, _ODD_HEADER, _ODD_ATTRIBUTE):
                lines[each.offset] = re.sub(r"(?<=records )\w+", _checksum(each), lines[each.offset])
        if is_affected:
            yield {found.key: list(lines.values())}
    elif found.step.api == "ListOffsets" and (found.step.time >= 0 or found.step.time == LARGEST_TIME):
        yield _lookup(found, log)


@predicts("Fetch", "ListOffsets")
def renumbered_records(found: Difference) -> Predictions:
    return _as_sent(found, *_WRONG_DELTAS)


@predicts("Fetch")
def header_name_is_kept(found: Difference) -> Predictions:
    return _as_sent(found, _ODD_HEADER)


@predicts("Fetch", "ListOffsets")
def append_time_attribute(found: Difference) -> Predictions:
    """When Kafka compresses such a batch again, all its records get the batch's largest timestamp."""
    return _as_sent(found, _ODD_ATTRIBUTE)


@predicts("ListOffsets")
def largest_time_of_no_record(found: Difference) -> Predictions:
    """Some record of the log is deleted."""
    log = _log(found) if found.step.time == LARGEST_TIME else None
    if log and log.start:
        yield _lookup(found, log)


@predicts("Fetch", "ListOffsets")
def stable_offset_at_log_start(found: Difference) -> Predictions:
    is_lookup = found.step.api == "ListOffsets" and found.step.time == LATEST and found.step.committed
    if found.field == ("offset" if is_lookup else "stable") and (log := _log(found)) and found.kafkas < log.start:
        yield {found.key: log.start}


@predicts("Fetch")
def fetch_as_follower(found: Difference) -> Predictions:
    if found.step.as_follower:
        yield {"error": "TOPIC_AUTHORIZATION_FAILED"}
