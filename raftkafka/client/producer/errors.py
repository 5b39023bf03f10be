"""Errors of a transactional producer, by required action: rerun the transaction, stop, or query its outcome.

The client retries transient errors itself. `code` is Kafka's error code for the cause.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError


class TransactionAbortedError(ApiError):
    """The transaction is aborted. Run it again; if `code.retriable` is False, the cause may need fixing first."""


class FatalProducerError(ApiError):
    """This producer cannot begin another transaction: close it. An open transaction will not be committed."""


class ProducerFencedError(FatalProducerError):
    """Another producer has taken over the transactional id, or the transaction was open for longer than `transaction_timeout_ms`."""


class CommitUnknownError(ApiError):
    """The coordinator did not say whether the transaction is committed. Do not run it again before that is known.

    Call `commit_transaction` again. If the producer has been fenced meanwhile, that fails: look for the transaction's records
    with a `read_committed` consumer, or check the group's offsets. A consumer reads on as if the transaction were
    committed, and goes back if the producer cannot confirm that.
    """


class TransactionStateError(RaftKafkaError):
    """The program uses the producer in the wrong order: it sends outside of a transaction, or begins a second one."""


FENCED: Final = frozenset({ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH})

FATAL: Final = FENCED | {
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
    ErrorCode.INVALID_REQUEST,
    ErrorCode.INVALID_TRANSACTION_TIMEOUT,
    ErrorCode.SASL_AUTHENTICATION_FAILED,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode.TRANSACTION_COORDINATOR_FENCED,
    ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
    ErrorCode.UNSUPPORTED_VERSION,
}
"""After any other refusal the transaction is aborted, and the producer may begin the next one."""


def judged(error: ApiError, transactional_id: str) -> TransactionAbortedError | FatalProducerError:
    """Classify an error that the client does not retry as abortable or fatal."""
    if isinstance(error, TransactionAbortedError | FatalProducerError):
        return error
    told: TransactionAbortedError | FatalProducerError
    if error.code in FENCED:
        told = ProducerFencedError(
            error.code,
            f"another producer uses transactional id {transactional_id!r}, or the transaction was open for longer than transaction_timeout_ms",
        )
    elif error.code in FATAL:
        told = FatalProducerError(error.code, f"transactional id {transactional_id!r}: {error.message}")
    else:
        told = TransactionAbortedError(error.code, error.message)
    told.__cause__ = error
    return told
