"""The differences from Apache Kafka that stay, each with its reason. `docs/kafka-differences.md` is made from this list.

Prefer a change to the product over a new entry. An entry that histories can reach has a matcher, which accepts as
little as possible.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from tests.histories.difference import Difference
from tests.histories.steps.lookups import LARGEST_TIME


@dataclass(frozen=True)
class Known:
    area: str
    behavior: str
    reason: str
    matches: Callable[[Difference], bool] | None = None
    diverges: bool = False
    """The brokers have different states afterwards, so the rest of the history is not compared."""


def _negative_offset(found: Difference) -> bool:
    is_commit = found.step.api in ("OffsetCommit", "TxnOffsetCommit")
    return is_commit and found.step.offset < 0 and found.ours == "INVALID_REQUEST"


def _init_is_held(found: Difference) -> bool:
    return found.step.api == "InitProducerId" and found.field == "is_retried" and found.ours is False


def _commit_to_no_group(found: Difference) -> bool:
    codes = found.ours, found.kafkas
    return found.step.api == "OffsetCommit" and codes == ("ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND")


def _time_of_duplicate(found: Difference) -> bool:
    """Kafka's time is a number only if it is the time of a record, not of the broker's clock."""
    return found.field == "append_time" and found.ours == "none" and isinstance(found.kafkas, int)


def _join_with_late_instance_id(found: Difference) -> bool:
    return (
        found.step.api == "JoinGroup"
        and found.step.instance is not None
        and found.kafkas == "UNKNOWN_SERVER_ERROR"
        and found.ours in ("UNKNOWN_MEMBER_ID", "FENCED_INSTANCE_ID")
    )


def _first_offset_is_unstable(found: Difference) -> bool:
    """Every field of the partition differs, because Kafka leaves it out."""
    place = found.key.partition(" ")[0]
    return (
        found.step.api == "OffsetFetch"
        and found.step.places is None
        and found.step.stable
        and found.kafkas is None
        and found.our_answers[-1].get(f"{place} error") == "UNSTABLE_OFFSET_COMMIT"
    )


def _stale_init_spares_transaction(found: Difference) -> bool:
    ours, kafkas = found.our_answers[-1], found.kafkas_answers[-1]
    return (
        found.step.api == "InitProducerId"
        and found.step.resumes
        and (ours.get("error"), ours.get("transaction")) == ("PRODUCER_FENCED", "Ongoing")
        and kafkas.get("is_retried") is True
    )


def _end_by_fenced_producer(found: Difference) -> bool:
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


def _largest_time_of_no_record(found: Difference) -> bool:
    if found.step.api != "ListOffsets" or found.step.time != LARGEST_TIME or found.field == "error":
        return False
    place = found.key.partition(" ")[0]
    is_trimmed = any(
        step.api == "DeleteRecords" and step.place == place and answer["start"] > 0
        for step, answer in zip(found.history, found.kafkas_answers, strict=True)
    )
    return is_trimmed or found.our_answers[-1][f"{place} time"] == found.kafkas_answers[-1][f"{place} time"] == "none"


def _invalid_acks_come_first(found: Difference) -> bool:
    errors = {value for key, value in found.our_answers[-1].items() if key.endswith("error")}
    return found.step.api == "Produce" and found.step.acks == 2 and "INVALID_REQUIRED_ACKS" in errors


def _write_after_late_batch(found: Difference) -> bool:
    """An earlier write of the producer to the partition has failed the verification of its transaction."""
    refusals = ("INVALID_TXN_STATE", "TRANSACTION_ABORTABLE", "INVALID_PRODUCER_EPOCH")
    earlier = zip(found.history[:-1], found.kafkas_answers, strict=False)
    place = found.key.partition(" ")[0]
    return (
        (found.step.api, found.ours, found.kafkas) == ("Produce", "NONE", "OUT_OF_ORDER_SEQUENCE_NUMBER")
        and found.our_answers[-1][f"{place} offset"] > 0
        and any(
            step.api == "Produce" and step.producer == found.step.producer and answer.get(found.key) in refusals
            for step, answer in earlier
        )
    )


KNOWN: Final = (
    Known(
        "delegation tokens, share groups, telemetry, Kerberos",
        "These are not supported.",
        "They are not implemented.",
    ),
    Known("SASL PLAIN", "This mechanism requires TLS.", "PLAIN sends the password as it is."),
    Known(
        "tiered storage, compression levels",
        "These are not supported. See [topic configs](configuration.md#topic-configs).",
        "They are not implemented.",
    ),
    Known(
        "ConsumerGroupHeartbeat (KIP-848)",
        "The API returns UNSUPPORTED_VERSION. Nodes still list this API in ApiVersions.",
        "The protocol is not implemented. Because the API is listed, a librdkafka consumer reports the error instead of "
        "waiting silently.",
    ),
    Known(
        "feature levels",
        "`metadata.version` uses raftkafka's [own levels](compatibility.md#rolling-upgrades). When `metadata.version` is "
        "4 or higher, the cluster reports `transaction.version=2`. Clients can still use the older transaction protocol.",
        "The levels describe raftkafka's formats, which are not Kafka's.",
    ),
    Known(
        "ListTransactions",
        "Only versions 0 and 1 are supported, so the broker cannot filter ids by pattern.",
        "The `kafka-transactions.sh` that [comes with raftkafka](scripts.md) applies `--transactional-id-pattern` on the "
        "client instead.",
    ),
    Known(
        "back-to-back transactions",
        "While a transaction is completing, the broker holds the producer's next "
        "request for up to a second. If the wait times out, the request fails with CONCURRENT_TRANSACTIONS.",
        "The wait is usually shorter than a client's backoff before a retry.",
    ),
    Known(
        "InitProducerId during a transaction",
        "The broker holds the request while it aborts the open transaction. Kafka responds with CONCURRENT_TRANSACTIONS.",
        "The producer gets the same id and epoch without a retry.",
        _init_is_held,
    ),
    Known(
        "repeated batches",
        "The response to a batch that is already stored has no append time, unless the topic uses `LogAppendTime`. Kafka "
        "sends the largest timestamp of the batch.",
        "A client would report that value as the timestamp of every record in the batch.",
        _time_of_duplicate,
    ),
    Known(
        "JoinGroup",
        "A client that got its member id without an instance id, and then joins with one, gets UNKNOWN_MEMBER_ID or "
        "FENCED_INSTANCE_ID instead of UNKNOWN_SERVER_ERROR.",
        "The fault is in the request.",
        _join_with_late_instance_id,
    ),
    Known(
        "OffsetCommit to an unknown group",
        "A member's commit fails with ILLEGAL_GENERATION in every version. Kafka sends GROUP_ID_NOT_FOUND from version 9 on.",
        "ILLEGAL_GENERATION makes a consumer join again, while GROUP_ID_NOT_FOUND ends it.",
        _commit_to_no_group,
    ),
    Known(
        "OffsetFetch of all topics",
        "With `require_stable`, a partition whose first offset is in an open transaction gets UNSTABLE_OFFSET_COMMIT. Kafka "
        "leaves the partition out.",
        "A consumer that finds no offset starts from its reset position, and may process records twice.",
        _first_offset_is_unstable,
    ),
    Known(
        "InitProducerId with a stale epoch",
        "The request fails with PRODUCER_FENCED, and the open transaction goes on. Kafka aborts that transaction first.",
        "A fenced producer must not be able to abort the transaction of its successor.",
        _stale_init_spares_transaction,
        diverges=True,
    ),
    Known(
        "EndTxn with the previous epoch",
        "In version 5, the request counts as a retry only if the last transaction had that epoch. Otherwise it fails with "
        "PRODUCER_FENCED. Kafka takes any such request for a retry.",
        "Kafka can acknowledge the commit of a fenced producer whose records were aborted.",
        _end_by_fenced_producer,
        diverges=True,
    ),
    Known(
        "late transactional batches",
        "A refused batch of an ended transaction does not affect the next transaction. Kafka can refuse the next batch, "
        "which has the right sequence number, with OUT_OF_ORDER_SEQUENCE_NUMBER.",
        "A delayed duplicate must not stop a healthy producer.",
        _write_after_late_batch,
        diverges=True,
    ),
    Known(
        "invalid `acks`",
        "INVALID_REQUIRED_ACKS comes before other errors, and the request adds no partition to a transaction. Kafka checks "
        "`acks` last.",
        "No retry of such a request can succeed.",
        _invalid_acks_come_first,
        diverges=True,
    ),
    Known(
        "ListOffsets for the largest timestamp",
        "The lookup ignores deleted records and records without a timestamp. Kafka can return them.",
        "A consumer cannot read from an offset below the log start.",
        _largest_time_of_no_record,
    ),
    Known(
        "AlterReplicaLogDirs",
        "Moving a replica to another directory fails with UNSUPPORTED_VERSION.",
        "The move is not implemented.",
    ),
    Known(
        "empty cleanup policy",
        "A topic's `cleanup.policy` may be empty when `metadata.version` is 4 or higher. The broker's "
        "`log.cleanup.policy` cannot be empty.",
        "Nodes of lower levels do not accept an empty policy.",
    ),
    Known(
        "negative offsets",
        "A commit of a negative offset fails with INVALID_REQUEST.",
        "No record has a negative offset, and -1 in an OffsetFetch response means that nothing is committed.",
        _negative_offset,
        diverges=True,
    ),
    Known(
        "request size",
        "A request may name at most 20,000 items, such as topics, partitions and groups. Records do not count.",
        "One event loop serves a node, so a larger request would delay all others.",
    ),
    Known("CreateTopics with `validateOnly`", "The response has no topic id.", "No topic is created."),
    Known(
        "IncrementalAlterConfigs",
        "An unknown operation fails with INVALID_REQUEST instead of UNKNOWN_SERVER_ERROR.",
        "The fault is in the request.",
    ),
    Known(
        "UpdateFeatures",
        "An unknown feature fails with INVALID_REQUEST instead of INVALID_UPDATE_VERSION.",
        "The name is wrong, not the level.",
    ),
    Known(
        "error messages",
        "Some responses explain an error where Kafka sends only the code.",
        "Clients show the text to their users.",
    ),
)
