"""The listed differences in Produce."""

from __future__ import annotations

import copy
from typing import Any, Final

from tests.conformance.histories.client import Answer, about
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.logs import NOW, Batch, Logs, topic_of
from tests.conformance.histories.expected.predicting import Predictions, predicts
from tests.conformance.histories.steps.produce import PLAIN

_OUT_OF_ORDER: Final = "OUT_OF_ORDER_SEQUENCE_NUMBER"
_UNKNOWN: Final = "UNKNOWN_TOPIC_OR_PARTITION"
_ADDS_PARTITIONS: Final = 12
"""The first version with the newer transaction protocol."""


def _stamps(logs: Logs, place: str) -> bool:
    return logs.configs.get(topic_of(place)) == "message.timestamp.type=LogAppendTime"


def _refused(place: str, code: str) -> Answer:
    absent = dict.fromkeys(("offset", "append_time", "start"))
    return about(place, {"error": code, "record_errors": None} | absent)


def _stored(step: Any, logs: Logs, place: str, original: Batch | None = None) -> Answer:
    offset, time = logs[place].end, NOW if _stamps(logs, place) else "none"
    if original:
        offset, time = original.offset, max(original.times.values(), default="none")
    start = logs[place].start if step.version >= 5 else -1
    return about(place, {"error": "NONE", "offset": offset, "append_time": time, "start": start})


def _original(logs: Logs, place: str, sent: Batch) -> Batch | None:
    """The stored batch that this one repeats."""
    own = [each for each in logs[place].batches if each.writer == sent.writer and sent.step.producer != PLAIN]
    same = [each for each in own[-5:] if (each.sequence, len(each.offsets)) == (sent.sequence, len(sent.offsets))]
    return same[-1] if same else None


def _by_sequence(step: Any, logs: Logs, place: str, sent: Batch) -> Predictions:
    """The outcome of a valid batch with a current epoch. Only stored batches decide which sequence comes next."""
    log = logs[place]
    own = [each for each in log.batches if each.writer[0] == sent.writer[0]]
    is_next = sent.sequence == next(
        (each.sequence + len(each.offsets) for each in own[-1:] if each.writer == sent.writer), 0
    )
    if original := _original(logs, place, sent):
        yield _stored(step, logs, place, original)
    elif not is_next:
        yield _refused(place, _OUT_OF_ORDER)
    if is_next or not own or own[-1].offset < log.start:  # an unknown producer may begin with any sequence
        is_outside = not sent.is_transactional and any(each.outcome == "open" for each in own)
        yield _refused(place, "INVALID_TXN_STATE") if is_outside else _stored(step, logs, place)


def _earlier_writes(found: Difference) -> list[tuple[Any, str]]:
    """Those of the same transactional producer to the same partition, with their errors."""
    key = f"{found.place} error"
    return [
        (step, answer[key])
        for step, answer in found.before
        if step.api == "Produce" and step.producer == found.step.producer and key in answer and "transaction" in answer
    ]


@predicts("Produce")
def behind_refusal(found: Difference) -> Predictions:
    """The previous batch was sent before its partition existed, which is the only passing refusal without a fault."""
    logs, place, refused = Logs(), found.place, []
    if place not in found.step.places:
        return
    for step, answer in found.our_past:
        if step.api == "Produce" and answer.get(f"{place} error") == _UNKNOWN:
            refused.append(copy.deepcopy(logs).send(step)[place])
        logs.apply(step, answer)
    sent = logs.send(found.step)[place]

    def precedes(batch: Batch) -> bool:
        return batch.writer == sent.writer and batch.sequence + len(batch.offsets) == sent.sequence

    is_lacking = place in logs and not any(map(precedes, logs[place].batches))
    if found.step.producer != PLAIN and is_lacking and any(map(precedes, refused)):
        yield _refused(place, _UNKNOWN)


@predicts("Produce")
def write_after_late_batch(found: Difference) -> Predictions:
    """The partition knows the producer, and has seen a batch of it that was refused or a duplicate."""
    writes = _earlier_writes(found)
    is_late = any(code != "NONE" or step.repeats is not None or step.sequence_shift < 0 for step, code in writes)
    is_known = any(code == "NONE" for _, code in writes)
    if is_late and is_known and found.kafkas_answer.get(f"{found.place} error") == _OUT_OF_ORDER:
        logs = Logs(found.our_past)
        yield from _by_sequence(found.step, logs, found.place, logs.send(found.step)[found.place])


@predicts("Produce")
def sequence_after_refusal(found: Difference) -> Predictions:
    """An earlier write was invalid, or was refused for its epoch or under the other transaction protocol.

    Before a batch that is not transactional, any refusal counts.
    """
    codes = {str(each.get(f"{found.place} error")) for each in (found.our_answer, found.kafkas_answer)}
    if codes not in ({"NONE", _OUT_OF_ORDER}, {"INVALID_TXN_STATE", _OUT_OF_ORDER}):
        return
    logs, adds = Logs(found.our_past), found.step.version >= _ADDS_PARTITIONS
    sent = logs.send(found.step)[found.place]
    if any(
        code in ("INVALID_RECORD", "INVALID_PRODUCER_EPOCH")
        or (code != "NONE" and (not sent.is_transactional or (step.version >= _ADDS_PARTITIONS) != adds))
        for step, code in _earlier_writes(found)
    ):
        yield from _by_sequence(found.step, logs, found.place, sent)
