"""The rights to the rows of a request are checked once for each topic, and no row escapes the check."""

from types import SimpleNamespace

import pytest

from raftkafka.handlers.authorization.rules import Access
from raftkafka.handlers.authorization.table import RULES
from raftkafka.model.api.offsets import (
    LATEST,
    ListOffsets,
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import absent_id

OWN, FOREIGN = b"own".ljust(16), b"foreign".ljust(16)


def listed(topic_ids):
    """The codes for a user who may describe only the topic `own`, and the number of checks."""
    checks = []
    access = Access(
        authorizer=SimpleNamespace(
            allows=lambda *asked: checks.append(asked) or asked[-1] == "own", refused=lambda *_, api: None
        ),
        image=SimpleNamespace(topics={each: SimpleNamespace(name=each.decode().strip()) for each in (OWN, FOREIGN)}),
        settings=None,
        context=RequestContext(listener="", client_address=""),
        api="LIST_OFFSETS",
    )

    def proceed(request):
        told = [ListOffsetsPartitionResponse(topic_id=each.topic_id, partition=0) for each in request.partitions]
        return ListOffsetsResponse(partitions=tuple(told))

    rows = tuple(ListOffsetsPartition(topic_id=each, partition=0, timestamp=LATEST) for each in topic_ids)
    response = RULES[ListOffsets](access, ListOffsets(partitions=rows), proceed)
    return [each.error_code for each in response.partitions], len(checks)


def test_the_rows_of_one_topic_share_a_check():
    assert listed([OWN] * 40) == ([ErrorCode.NONE] * 40, 1)


@pytest.mark.parametrize(
    ("topic_id", "code"),
    [
        (FOREIGN, ErrorCode.TOPIC_AUTHORIZATION_FAILED),
        (absent_id("absent"), ErrorCode.TOPIC_AUTHORIZATION_FAILED),
        (b"unknown".ljust(16), ErrorCode.UNKNOWN_TOPIC_ID),
    ],
)
def test_a_row_of_another_topic_is_refused_alone(topic_id, code):
    codes, _ = listed([*[OWN] * 20, topic_id, OWN])
    assert codes == [*[ErrorCode.NONE] * 20, code, ErrorCode.NONE]
