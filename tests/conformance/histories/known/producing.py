"""The differences in Produce and transactions."""

from typing import Final

from tests.conformance.histories.expected import coordinators, reads, writes
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "batches behind a refused one",
        "If an idempotent producer's batch gets a retriable error, the batches in flight behind it "
        "[get the same error](../design/produce.md#behind-a-refusal). Kafka sends OUT_OF_ORDER_SEQUENCE_NUMBER, or appends "
        "them if the partition does not know the producer.",
        "librdkafka would fail its transaction, store records twice, or take the refused batch for written.",
        writes.behind_refusal,
        diverges=True,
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
        "Kafka fails the request or not, depending on how fast it writes the markers. KafkaJS does not retry AddOffsetsToTxn "
        "or EndTxn.",
    ),
    Known(
        "InitProducerId during a transaction",
        "The broker holds the request while it aborts the open transaction. Kafka responds with CONCURRENT_TRANSACTIONS.",
        "kafka-go does not retry, and returns that error to the application. Other producers get the same id and epoch sooner.",
        coordinators.init_is_held,
    ),
    Known(
        "InitProducerId with a stale epoch",
        "The request fails with PRODUCER_FENCED, and the open transaction goes on. Kafka aborts that transaction first.",
        "A fenced producer must not be able to abort the transaction of its successor.",
        coordinators.stale_init_spares_transaction,
        diverges=True,
    ),
    Known(
        "EndTxn with the previous epoch",
        "In version 5, the request counts as a retry only if the last transaction had that epoch. Otherwise it fails with "
        "PRODUCER_FENCED. Kafka takes any such request for a retry.",
        "Kafka can acknowledge the commit of a fenced producer whose records were aborted.",
        coordinators.end_by_fenced_producer,
        diverges=True,
    ),
    Known(
        "late transactional batches",
        "A refused batch of an ended transaction does not affect the next transaction. Kafka can refuse the next batch, "
        "which has the right sequence number, with OUT_OF_ORDER_SEQUENCE_NUMBER.",
        "A delayed duplicate must not stop a healthy producer.",
        writes.write_after_late_batch,
        diverges=True,
    ),
    Known(
        "wrong offset deltas",
        "The records of an uncompressed batch are renumbered. Kafka stores them as they are.",
        "Consumers would see duplicate offsets, or offsets of other batches.",
        reads.renumbered_records,
    ),
    Known(
        "header names that are not UTF-8",
        "The name is kept when the broker compresses the batch again. Kafka replaces the invalid bytes.",
        "Kafka changes the record, so consumers do not get what the producer sent.",
        reads.header_name_is_kept,
    ),
    Known(
        "malformed batches",
        "A compressed record with a wrong length, bytes after a compressed stream, and a producer id with epoch -1 are "
        "refused. Attributes that only a broker may set are cleared ([design](../design/produce.md#checking-records)).",
        "Kafka stores batches that some consumers cannot read, or read with wrong timestamps. With epoch -1 it does not "
        "notice a missing batch.",
        reads.append_time_attribute,
    ),
    Known(
        "damaged batch headers",
        "A batch with a length too short for its header, or with an unknown version, fails alone with CORRUPT_MESSAGE. "
        "Kafka fails the whole request, for some lengths with UNKNOWN_SERVER_ERROR.",
        "librdkafka and franz-go retry neither error, so the records of the valid batches would be lost.",
    ),
    Known(
        "very large compressed batches",
        "A batch that decompresses to more than 256 MiB fails with RECORD_LIST_TOO_LARGE. The limit is 64 MiB on topics that "
        "compact or compress again, and 8 times `max.message.bytes` if that is more.",
        "Checking a batch takes that much memory.",
    ),
    Known(
        "very many transactional ids",
        "A partition of `__transaction_state` has at most 100,000 ids. InitProducerId for another one gets "
        "COORDINATOR_NOT_AVAILABLE until one has expired.",
        "The coordinator holds them all in memory.",
    ),
    Known(
        "very many bad records",
        "One Produce response names up to a million bad records, and at least two of each batch. The first 10,000 have a "
        "message of their own. Kafka names and explains all. A client takes the others for valid, and they are named "
        "when it sends them again.",
        "A small compressed request could ask for gigabytes of messages.",
    ),
    Known(
        "sequence numbers after a refused batch",
        "A transactional batch that was invalid, had a wrong epoch or used the other transaction protocol does not affect "
        "which sequence number may come next, and no refused batch affects one outside a transaction. In Kafka they can.",
        "Its producer does not send such a batch again, so Kafka can refuse all its later ones with OUT_OF_ORDER_SEQUENCE_NUMBER.",
        writes.sequence_after_refusal,
        diverges=True,
    ),
    Known(
        "AddPartitionsToTxn",
        "Versions 4 and later are not supported. Tools that guess a Kafka version from ApiVersions therefore show 3.5.",
        "Only Kafka's brokers send these versions.",
    ),
)
