"""Every row of a Produce request is checked, wherever it stands."""

from types import SimpleNamespace

import pytest

from raftkafka.broker.authorization.rules import Access
from raftkafka.broker.authorization.topics import check_produce
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes

OWN, FOREIGN = b"own".ljust(16), b"foreign".ljust(16)
ROWS = 40


def batch(attributes=0):
    made = encode_values([b"v"], timestamp_ms=1, producer_id=1, producer_epoch=0, base_sequence=0)
    set_attributes(made, 0, attributes)
    return made


def codes(at, topic_id, records, context=None):
    """The result of a request with one odd row, from a user who may write only to the topic `own`."""
    rows = [ProducePartition(topic_id=OWN, partition=0, records=memoryview(batch()))] * ROWS
    rows[at] = ProducePartition(topic_id=topic_id, partition=0, records=memoryview(records))
    access = Access(
        authorizer=SimpleNamespace(allows=lambda *asked: asked[-1] == "own", refused=lambda *_, api: None),
        image=SimpleNamespace(
            topics={each: SimpleNamespace(name=each.decode().strip(), configs={}) for each in (OWN, FOREIGN)}
        ),
        settings=None,
        context=context or RequestContext(listener="", client_address=""),
        api="PRODUCE",
    )

    def proceed(request):
        told = [ProducePartitionResponse(topic_id=each.topic_id, partition=0) for each in request.partitions]
        return ProduceResponse(partitions=tuple(told))

    response = check_produce(access, Produce(acks=1, timeout_ms=1, partitions=tuple(rows)), proceed)
    return [each.error_code for each in response.partitions]


@pytest.mark.parametrize("at", [0, 17, ROWS - 1])
def test_a_row_of_a_foreign_topic_is_refused_alone(at):
    expected = [ErrorCode.NONE] * ROWS
    expected[at] = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    assert codes(at, FOREIGN, batch()) == expected


@pytest.mark.parametrize("at", [0, 17, ROWS - 1])
@pytest.mark.parametrize("before", [0, 1])
def test_a_transactional_batch_without_an_id_refuses_all_rows(at, before):
    records = batch() * before + batch(TRANSACTIONAL)
    assert codes(at, OWN, records) == [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED] * ROWS


@pytest.mark.parametrize(("topic_id", "passed_on"), [(b"new".ljust(16), [ErrorCode.UNKNOWN_TOPIC_ID]), (FOREIGN, [])])
def test_the_refusal_of_an_unknown_topic_is_noted_for_the_batch_behind(topic_id, passed_on):
    context = RequestContext(listener="", client_address="")
    codes(0, topic_id, batch(), context)
    assert list(context.refused_batches.behind.values()) == passed_on
