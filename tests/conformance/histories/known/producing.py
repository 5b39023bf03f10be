"""The differences in Produce and transactions."""

from typing import Final

from tests.conformance.histories.expected import coordinators, reads, writes
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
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
        coordinators.init_is_held,
    ),
    Known(
        "repeated batches",
        "The response to a batch that is already stored has no append time, unless the topic uses `LogAppendTime`. Kafka "
        "sends the largest timestamp of the batch.",
        "A client would report that value as the timestamp of every record in the batch.",
        writes.time_of_duplicate,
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
        "invalid `acks`",
        "INVALID_REQUIRED_ACKS comes before other errors except a missing permission, and the request adds no partition to a transaction. Kafka checks "
        "`acks` last.",
        "No retry of such a request can succeed.",
        writes.invalid_acks_come_first,
        diverges=True,
    ),
    Known(
        "invalid batch in a transaction",
        "An invalid batch may get its own error where Kafka reports a stale epoch or a missing transaction. It may also "
        "leave its partition out of the transaction.",
        "No retry of such a batch can succeed.",
        writes.invalid_batch_before_transaction,
        diverges=True,
    ),
    Known(
        "two epochs in one Produce request",
        "An invalid batch, or one for an unknown topic, gets its own error and does not count. Kafka fails the whole "
        "request with INVALID_PRODUCER_ID_MAPPING.",
        "Such a batch is refused before its producer is looked at.",
        writes.mixed_epochs_beside_other_error,
        diverges=True,
    ),
    Known(
        "zstd before Produce version 7",
        "The batch fails with UNSUPPORTED_COMPRESSION_TYPE even if the topic has no such partition.",
        "No retry of such a batch can succeed.",
        writes.codec_before_partition,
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
        "Consumers get what the producer sent.",
        reads.header_name_is_kept,
    ),
    Known(
        "malformed batches",
        "A compressed record with a wrong length, bytes after a compressed stream, and a producer id with epoch -1 are "
        "refused. Attributes that only a broker may set are cleared. Some malformed batches get another error code "
        "([design](../design/produce.md#checking-records)).",
        "Kafka stores some batches that no consumer can read.",
        reads.append_time_attribute,
    ),
    Known(
        "very large compressed batches",
        "A batch that decompresses to more than 256 MiB fails with RECORD_LIST_TOO_LARGE. The limit is 64 MiB on topics that "
        "compact or compress again, and 8 times `max.message.bytes` if that is more.",
        "Checking a batch takes that much memory.",
    ),
    Known(
        "very many bad records",
        "One Produce response names up to a million bad records, and at least two of each batch. The first 10,000 have a "
        "message of their own. Kafka names and explains all. A client takes the others for valid, and they are named "
        "when it sends them again.",
        "A small compressed request could ask for gigabytes of messages.",
    ),
    Known(
        "transactional batch without a transactional id",
        "Without an authorizer, only its partition fails with TRANSACTIONAL_ID_AUTHORIZATION_FAILED. Kafka refuses the whole "
        "request.",
        "The other batches are valid.",
    ),
    Known(
        "sequence numbers after a refused batch",
        "A transactional batch that was invalid, had a wrong epoch or used the other transaction protocol does not affect "
        "which sequence number may come next, and no refused batch affects one outside a transaction. In Kafka they can.",
        "A refused batch is not in the log, and its producer does not send it again.",
        writes.sequence_after_refusal,
        diverges=True,
    ),
    Known(
        "AddPartitionsToTxn",
        "Versions 4 and later are not supported. Tools that guess a Kafka version from ApiVersions therefore show 3.5.",
        "Only Kafka's brokers send these versions.",
    ),
)
