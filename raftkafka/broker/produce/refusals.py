"""The errors of the rows of a Produce table, and what a refusal leaves behind for the next batch."""

from dataclasses import replace

from raftkafka.metadata.image import Image
from raftkafka.model.api.produce import ProducePartitionResponse
from raftkafka.model.bad_records import BadRecordsError
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.refused_batches import start_of
from raftkafka.record.produce_table import ProduceRow


def refuse(context: RequestContext, image: Image, row: ProduceRow, error: ApiError) -> None:
    """Give the row its error, with the bad records of a batch (KIP-467), or with the leader that the image knows if the
    client asked the wrong broker (KIP-951).
    """
    state, code = image.partition(TopicIdPartition(row.topic_id, row.partition)), error.code
    if state is None and code is ErrorCode.NOT_LEADER_OR_FOLLOWER:
        code = ErrorCode.UNKNOWN_TOPIC_ID
    context.refused_batches.note(row, code)
    message = None if row.is_hidden else error.message
    if state is not None and code in (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH):
        row.refusal = ProducePartitionResponse(
            topic_id=row.topic_id,
            partition=row.partition,
            error_code=code,
            error_message=message,
            current_leader=state.leader,
            current_leader_epoch=state.leader_epoch,
        )
    elif isinstance(error, BadRecordsError):
        row.refusal = ProducePartitionResponse(
            topic_id=row.topic_id,
            partition=row.partition,
            error_code=code,
            error_message=message,
            log_start_offset=row.replica.earliest_offset,
            bad_records=None if row.is_hidden else replace(error.records, topic=row.replica.topic),
        )
    else:
        row.fail(code, message)


def taken_verdict(row: ProduceRow) -> ApiError:
    """A copy of the row's verdict to raise. Rows share some verdicts, and a traceback would keep them all alive."""
    verdict, row.verdict = row.verdict, None
    assert verdict is not None
    return verdict if isinstance(verdict, BadRecordsError) else ApiError(verdict.code, verdict.message)


def invalid_acks(image: Image, acks: int, row: ProduceRow) -> ApiError:
    """As in Kafka, a missing partition and an early verdict come first."""
    if image.partition(TopicIdPartition(row.topic_id, row.partition)) is None:
        return ApiError(ErrorCode.UNKNOWN_TOPIC_ID)
    if row.is_early:
        return taken_verdict(row)
    return ApiError(ErrorCode.INVALID_REQUIRED_ACKS, f"acks must be -1, 0 or 1, not {acks}")


def check_batch_before(context: RequestContext, row: ProduceRow) -> None:
    """Raise the error of the producer's previous batch, if that was refused for a passing reason and is not in the log."""
    if (start := start_of(row)) is None:
        return
    partition = row.replica
    code = context.refused_batches.take(partition.topic, row, start)
    if start in (row.state.behind_uncommitted or ()):
        row.state.behind_uncommitted.remove(start)
        code = code or ErrorCode.NOT_LEADER_OR_FOLLOWER
    if code is not None and partition.log.producers.lacks_batch_before(*start):
        raise ApiError(code, "the producer's previous batch was refused with this error, and must come first")
