"""Exactly the rights of `tests/support/rights/api_table.py` let a request, or one of its rows, reach the handler."""

import re
from dataclasses import replace

import pytest

from raftkafka.model.api import name_of, requests, response_of
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.wire.kafka.apis import APIS, VERSIONS
from tests.support.paths import ROOT
from tests.support.rights import grants
from tests.support.rights.api_table import CASES, FIRST, SECOND
from tests.support.rights.checked import bare, checked
from tests.support.rights.needs import NODES_ONLY
from tests.support.rights.page import BEGIN, renewed

IN_SESSIONS = (ShareFetch, ShareAcknowledge)
"""Their handlers ask for the right to each topic, which `test_on_a_node.py` shows."""


def outcome(case, request, rights):
    """The error codes, the requests that reach the handler, and the audited rights."""
    found = checked(request, rights, at_controller=case.at_controller)
    errors, passed = found.errors, found.passed
    assert isinstance(found.response, ApiError | response_of(type(request)))
    if isinstance(request, IN_SESSIONS) and passed:
        names = [each.topic_id.rstrip(b"-").decode() for each in request.partitions]
        codes = [found.context.why_not_read(found.context, each) for each in names]
        left = [row for row, code in zip(request.partitions, codes, strict=True) if not code]
        errors, passed = set(filter(None, codes)), [replace(request, partitions=tuple(left))]
    assert {api for _, api in found.audited} <= {name_of(type(request))}
    return errors, passed, [right for right, _ in found.audited]


def test_every_api_has_a_row():
    names = {each.__name__ for each in requests().values()}
    assert {*CASES, *NODES_ONLY} == names, "state its rights in tests/support/rights/api_table.py"


def test_kafkas_apis_without_a_request_of_their_own_become_one_with_their_rights():
    moved = {"dirs": [{"path": "/data", "topics": [{"name": FIRST, "partitions": [0]}]}]}
    described = {"topics": [{"name": FIRST}], "partitions_max": 1, "cursor": None}
    others = {
        34: (moved, ["ALTER CLUSTER"]),  # AlterReplicaLogDirs
        75: (described, [f"DESCRIBE TOPIC {FIRST}"]),  # DescribeTopicPartitions
        **dict.fromkeys((38, 39, 40), ({}, [])),  # delegation tokens, which no client gets
    }
    assert VERSIONS.keys() - requests().keys() == others.keys()
    for key, (asked, needs) in others.items():
        request = APIS[key].asks(asked, None, 0)
        assert checked(request, grants.exactly(*needs)).passed == [request]
        for need in needs:
            assert checked(request, grants.all_but(needs, need)).errors == {grants.CODES[need.split()[1]]}


def test_the_manual_has_the_rights_of_every_api():
    page = (ROOT / "docs/reference/permissions.md").read_text(encoding="utf-8")
    assert page == renewed(page), "run: python -m tests.support.rights.page docs/reference/permissions.md"
    rows = re.findall(r"^\| (.*?) \| (.*) \|$", page.partition(BEGIN)[2], re.MULTILINE)
    for name in [each.__name__ for each in requests().values()]:
        [told] = [rights for apis, rights in rows if name in re.findall(r"\w+", apis)]
        needs = [need for case in CASES.get(name, ()) for need in case.needs()]
        operations = {each.operation for need in needs for each in grants.choices(need)}
        assert set(re.findall(r"\b[A-Z_]{4,}\b", told)) == operations, name
        assert ("only nodes" in told) == (name in NODES_ONLY), name


@pytest.mark.parametrize("api", CASES)
def test_the_rights_of_an_api(api):
    for case in CASES[api]:
        request, needs = case.make(FIRST), case.needs()
        for rights in grants.sufficient(needs):
            assert outcome(case, request, rights) == (set(), [request], []), rights
        if case.at_controller and api != "IncrementalAlterConfigs":
            assert checked(request, ()).passed == [request]
        for need in needs:
            _check_refusal(case, request, need)
        if case.has_rows:
            _check_rows(case)


def _check_refusal(case, request, need):
    needs, wanted = case.needs(), grants.choices(need)
    for rights in grants.insufficient(needs, need):
        errors, passed, audited = outcome(case, request, rights)
        assert errors == {grants.CODES[wanted[0].kind]}, (request, rights)
        assert not passed or (FIRST in need and passed == [case.make()]), (request, rights)
        assert audited or type(request).__name__ == "DescribeLogDirs", (request, rights)
        assert all(any(each.includes(right) for each in wanted) for right in audited), (request, rights)


def _check_rows(case):
    """A forbidden row is refused beside a permitted one, wherever it stands."""
    code = grants.CODES[grants.choices(case.needs()[-1])[0].kind]
    for names in ((FIRST, SECOND), (SECOND, FIRST)):
        errors, passed, _ = outcome(case, case.make(*names), grants.exactly(*case.needs(SECOND)))
        assert errors - {ErrorCode.OPERATION_NOT_ATTEMPTED} == {code}
        assert passed == ([] if case.is_atomic else [case.make(SECOND)])


def test_requests_between_nodes_reach_their_handlers_which_refuse_clients():
    for kind in requests().values():
        if kind.__name__ in NODES_ONLY:
            assert checked(bare(kind), ()).passed == [bare(kind)]
