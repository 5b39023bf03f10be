"""Recognizes the differences that `known.py` lists."""

from __future__ import annotations

import re
from typing import Any, Final

from tests.histories.difference import Difference
from tests.histories.steps.lookups import EARLIEST, LARGEST_TIME, LATEST

_INVALID_BATCH: Final = ("INVALID_RECORD", "CORRUPT_MESSAGE", "INVALID_TIMESTAMP", "UNKNOWN_SERVER_ERROR")
_NOT_VERIFIED: Final = (
    "INVALID_TXN_STATE",
    "TRANSACTION_ABORTABLE",
    "INVALID_PRODUCER_EPOCH",
    "INVALID_PRODUCER_ID_MAPPING",
)


def negative_offset(found: Difference) -> bool:
    is_commit = found.step.api in ("OffsetCommit", "TxnOffsetCommit")
    return is_commit and found.step.offset < 0 and found.ours == "INVALID_REQUEST"


def fetch_as_follower(found: Difference) -> bool:
    return found.step.api == "Fetch" and found.step.as_follower and found.ours == "CLUSTER_AUTHORIZATION_FAILED"


def init_is_held(found: Difference) -> bool:
    return found.step.api == "InitProducerId" and found.field == "is_retried" and found.ours is False


def commit_to_no_group(found: Difference) -> bool:
    codes = found.ours, found.kafkas
    return found.step.api == "OffsetCommit" and codes == ("ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND")


def time_of_duplicate(found: Difference) -> bool:
    """Kafka's time is that of a record, or the broker's if the topic has left `LogAppendTime` since the first write."""
    if found.field != "append_time" or found.ours != "none":
        return False
    return isinstance(found.kafkas, int) or (found.kafkas == "now" and _is_reconfigured_since_stamp(found))


def _is_reconfigured_since_stamp(found: Difference) -> bool:
    """Whether an earlier step wrote this batch with the broker's time, and a later one has altered settings."""
    offset_key = found.key.removesuffix("append_time") + "offset"
    is_stamped = False
    for step, answer in found.before:
        if step.api == "Produce" and answer.get(offset_key) == found.kafkas_answers[-1][offset_key]:
            is_stamped = is_stamped or answer.get(found.key) == "now"
        elif is_stamped and step.api in ("AlterConfigs", "IncrementalAlterConfigs"):
            return True
    return False


def join_with_late_instance_id(found: Difference) -> bool:
    return (
        found.step.api == "JoinGroup"
        and found.step.instance is not None
        and found.kafkas == "UNKNOWN_SERVER_ERROR"
        and found.ours in ("UNKNOWN_MEMBER_ID", "FENCED_INSTANCE_ID")
    )


def first_offset_is_unstable(found: Difference) -> bool:
    """Every field of the partition differs, because Kafka leaves it out."""
    return (
        found.step.api == "OffsetFetch"
        and found.step.places is None
        and found.step.stable
        and found.kafkas is None
        and found.our_answers[-1].get(f"{found.place} error") == "UNSTABLE_OFFSET_COMMIT"
    )


def stale_init_spares_transaction(found: Difference) -> bool:
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    return (
        found.step.api == "InitProducerId"
        and found.step.resumes
        and ours.get("error") in ("PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH")
        and ours.get("transaction") == "Ongoing"
        and kafkas.get("is_retried") is True
    )


def end_by_fenced_producer(found: Difference) -> bool:
    """A true retry does not match: it follows the step that both ended a transaction and raised the epoch."""
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    if found.step.api != "EndTxn" or found.step.version < 5 or ours.get("error") != "PRODUCER_FENCED":
        return False
    states = [
        (answer["transaction"], answer["transaction_epoch"])
        for step, answer in zip(found.history, found.kafkas_answers, strict=True)
        if "transaction_epoch" in answer and step.producer == found.step.producer
    ]
    in_this_epoch = {state for state, epoch in states if epoch == states[-1][1]}
    return kafkas.get("error") in ("NONE", "INVALID_TXN_STATE") and "Ongoing" in in_this_epoch


def _start_of(found: Difference) -> int:
    """The log start of the partition after the last DeleteRecords that succeeded."""
    starts = [
        answer["start"]
        for step, answer in found.before
        if step.api == "DeleteRecords" and step.place == found.place and answer["error"] == "NONE"
    ]
    return starts[-1] if starts else 0


def _has_stored(found: Difference, *oddities: str) -> bool:
    """Whether the partition has accepted a write after one of these odd batches was made, which it may repeat."""
    writes = [(step, answer) for step, answer in found.before if step.api == "Produce" and found.place in step.places]
    first = next((at for at, (step, _) in enumerate(writes) if step.odd in oddities), len(writes))
    return any(
        answer.get(f"{found.place} error") == "NONE" and (step.odd in oddities or step.repeats is not None)
        for step, answer in writes[first:]
    )


def _only_bytes_of_records_differ(found: Difference) -> bool:
    if found.field != "batches" or None in (found.ours, found.kafkas):
        return False
    ours, kafkas = ([re.sub(r"records \w+", "", line) for line in each] for each in (found.ours, found.kafkas))
    return ours == kafkas


def _is_lookup_by_time(found: Difference) -> bool:
    return found.step.api == "ListOffsets" and found.field != "error" and found.step.time not in (LATEST, EARLIEST)


def renumbered_records(found: Difference) -> bool:
    """Kafka's lookups by time go by the wrong offsets."""
    return (_is_lookup_by_time(found) or _only_bytes_of_records_differ(found)) and _has_stored(
        found, "offset deltas with a gap", "offset deltas all 0"
    )


def header_name_is_kept(found: Difference) -> bool:
    return _only_bytes_of_records_differ(found) and _has_stored(found, "header name not UTF-8")


def largest_time_of_no_record(found: Difference) -> bool:
    if found.step.api != "ListOffsets" or found.step.time != LARGEST_TIME or found.field == "error":
        return False
    times = [answers[-1].get(f"{found.place} time") for answers in (found.our_answers, found.kafkas_answers)]
    is_beyond_stable_offset = found.step.committed and found.kafkas_answers[-1].get(f"{found.place} offset") == -1
    return _start_of(found) > 0 or times == ["none", "none"] or is_beyond_stable_offset


def stable_offset_at_log_start(found: Difference) -> bool:
    is_lookup = found.step.api == "ListOffsets" and found.step.time == LATEST and found.step.committed
    is_stable_offset = found.field == "stable" or (is_lookup and found.field == "offset")
    return is_stable_offset and None not in (found.ours, found.kafkas) and found.kafkas < found.ours == _start_of(found)


def _session_steps(found: Difference) -> list[Any]:
    in_session = found.step.api == "Fetch" and found.step.session is not None
    fetches = [step for step in found.history if in_session and step.api == "Fetch" and not step.as_follower]
    return [
        step for step in fetches if (step.session, step.by_operator) == (found.step.session, found.step.by_operator)
    ]


def partition_without_news(found: Difference) -> bool:
    """The response has a partition without records that Kafka leaves out."""
    steps = _session_steps(found)
    if (
        not steps
        or found.kafkas is not None
        or found.our_answers[-1].get(found.key.replace(found.field, "batches")) != []
    ):
        return False
    epochs = {step.leader_epoch for step in steps if found.place in step.places}
    creations = [
        step
        for step, answer in found.before
        if step.api == "CreateTopics" and found.place.startswith(step.topic) and answer["error"] == "NONE"
    ]
    return (found.place in found.step.places and len(epochs) > 1) or (len(creations) > 1 and found.step.version < 13)


def invalid_batch_before_transaction(found: Difference) -> bool:
    """Kafka has refused the write for its transaction, or has added the partition before it refused the batch."""
    if found.step.api != "Produce" or (found.step.odd is None and found.step.repeats is None):
        return False
    if found.field == "error":
        return found.ours in _INVALID_BATCH and found.kafkas in _NOT_VERIFIED
    is_invalid = "INVALID_RECORD" in found.our_answers[-1].values()
    return is_invalid and found.step.version >= 12 and found.field.startswith("transaction")


def mixed_epochs_beside_other_error(found: Difference) -> bool:
    """Only a repeat can put batches of two epochs into one request."""
    if found.step.api != "Produce" or found.step.repeats is None or len(found.step.places) < 2:
        return False
    ours, kafkas = (
        {answers[-1].get(f"{place} error") for place in found.step.places}
        for answers in (found.our_answers, found.kafkas_answers)
    )
    own_errors = {"INVALID_RECORD", "UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID", "UNSUPPORTED_COMPRESSION_TYPE"}
    return kafkas == {"INVALID_PRODUCER_ID_MAPPING"} and bool(ours & own_errors)


def append_time_attribute(found: Difference) -> bool:
    """When Kafka compresses such a batch again, all its records get the batch's largest timestamp."""
    return (_is_lookup_by_time(found) or _only_bytes_of_records_differ(found)) and _has_stored(found, "log append time")


def invalid_acks_come_first(found: Difference) -> bool:
    errors = {value for key, value in found.our_answers[-1].items() if key.endswith("error")}
    return found.step.api == "Produce" and found.step.acks == 2 and "INVALID_REQUIRED_ACKS" in errors


def codec_before_partition(found: Difference) -> bool:
    codes = found.ours, found.kafkas
    return found.step.api == "Produce" and codes == ("UNSUPPORTED_COMPRESSION_TYPE", "UNKNOWN_TOPIC_OR_PARTITION")


def _earlier_writes(found: Difference) -> list[tuple[Any, str]]:
    """Those of the same transactional producer to the same partition, with their errors."""
    if found.step.api != "Produce" or "transaction" not in found.our_answers[-1]:
        return []
    return [
        (step, answer[found.key])
        for step, answer in found.before
        if step.api == "Produce" and step.producer == found.step.producer and found.key in answer
    ]


def write_after_late_batch(found: Difference) -> bool:
    """The partition knows the producer, and has seen a batch of it that was refused or a duplicate."""
    if (found.ours, found.kafkas) != ("NONE", "OUT_OF_ORDER_SEQUENCE_NUMBER"):
        return False
    writes = _earlier_writes(found)
    return any(code == "NONE" for _, code in writes) and any(
        code != "NONE" or step.repeats is not None or step.sequence_shift < 0 for step, code in writes
    )


def sequence_after_refusal(found: Difference) -> bool:
    """An earlier write was invalid, or was refused for its epoch or under the other transaction protocol.

    Before a batch that is not transactional, any refusal counts.
    """
    codes = {str(found.ours), str(found.kafkas)}
    if codes not in ({"NONE", "OUT_OF_ORDER_SEQUENCE_NUMBER"}, {"INVALID_TXN_STATE", "OUT_OF_ORDER_SEQUENCE_NUMBER"}):
        return False
    return any(
        code in ("INVALID_RECORD", "INVALID_PRODUCER_EPOCH")
        or (code != "NONE" and (found.step.outside or (step.version >= 12) != (found.step.version >= 12)))
        for step, code in _earlier_writes(found)
    )
