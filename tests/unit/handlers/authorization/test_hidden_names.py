"""A request that names a topic by its id must not bring its name to a client that is denied DESCRIBE."""

from dataclasses import replace

import pytest

from raftkafka.model.api import delete_records, schedules, share_fetch
from raftkafka.model.errors import ErrorCode as E
from tests.support.rights.api_table import CASES, FIRST, SECOND, id_of
from tests.support.rights.checked import checked
from tests.support.rights.grants import EVERYTHING, Right

FAILED = E.KAFKA_STORAGE_ERROR
TEXT = {"error_message": "it names the topic"}
ANSWERS = {
    "DeleteRecords": (delete_records.DeleteRecordsResponse, delete_records.DeleteRecordsPartitionResponse, TEXT),
    "ShareFetch": (
        share_fetch.ShareFetchResponse,
        share_fetch.ShareFetchPartitionResponse,
        {**TEXT, "acknowledge_error_message": "so does this"},
    ),
    "ShareAcknowledge": (share_fetch.ShareAcknowledgeResponse, share_fetch.ShareAcknowledgePartitionResponse, TEXT),
}
"""The classes of the response and of its rows, and the fields that explain an error. Produce is in `test_produce_rights.py`."""
HIDING = (*EVERYTHING, Right("DESCRIBE", "TOPIC", FIRST, is_denied=True))


@pytest.mark.parametrize("api", ANSWERS)
def test_the_row_of_a_hidden_topic_keeps_only_its_code(api):
    response, row, texts = ANSWERS[api]
    hidden, shown = [row(topic_id=id_of(each), partition=0, error_code=FAILED, **texts) for each in (FIRST, SECOND)]
    request, answer = CASES[api][0].make(FIRST, SECOND), response(partitions=(hidden, shown))
    assert checked(request, EVERYTHING, answer=answer).response == answer
    found = checked(request, HIDING, answer=answer)
    assert found.response.partitions == (replace(hidden, **dict.fromkeys(texts)), shown)
    assert (found.passed, found.audited) == ([request], [])


def test_a_refused_cancellation_of_a_hidden_topic_keeps_only_its_code():
    request = CASES["CancelScheduled"][0].make()
    answer = schedules.CancelScheduledResponse(error_code=FAILED, **TEXT)
    assert checked(request, EVERYTHING, answer=answer).response == answer
    assert checked(request, HIDING, answer=answer).response == replace(answer, error_message=None)


def test_a_missing_right_keeps_its_message():
    response, row, texts = ANSWERS["ShareAcknowledge"]
    refused = row(topic_id=id_of(FIRST), partition=0, error_code=E.TOPIC_AUTHORIZATION_FAILED, **texts)
    answer = response(partitions=(refused,))
    assert checked(CASES["ShareAcknowledge"][0].make(FIRST), HIDING, answer=answer).response == answer
