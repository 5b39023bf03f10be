"""Every API: each refusal is counted in `raftkafka_request_errors_total`, and only nodes may send what is for nodes."""

import asyncio
import json
import logging
from dataclasses import MISSING, fields, is_dataclass, replace
from enum import Enum
from functools import partial
from types import NoneType, SimpleNamespace, UnionType
from typing import Union, get_args, get_origin, get_type_hints

import pytest

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Pending
from raftkafka.handlers.authorization.changes import ChangeRights
from raftkafka.handlers.authorization.dispatch import AuthorizedDispatch
from raftkafka.handlers.authorization.table import CONTROLLER_RULES, RULES
from raftkafka.handlers.requests.dispatch import Dispatch
from raftkafka.model.api import name_of, requests, response_of
from raftkafka.model.api.facts import SentBy, ServedBy
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, InvariantViolationError
from raftkafka.model.ids import NO_NODE
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import Settings

APIS = {each.__name__: each for each in requests().values() if each.facts.served_by is not ServedBy.CONNECTION}
CODE = ErrorCode.POLICY_VIOLATION
NOT_ERRORS = {
    ("Metadata", "topics.partitions.error_code"),
    ("CreateTopics", "topics.topic_config_error_code"),
    ("CheckLink", "findings.error_code"),
    ("CreateLink", "findings.error_code"),
}
IN_THE_RESPONSE = {"BrokerRegistration", "BrokerHeartbeat", "AlterPartition", "AllocateProducerIds", "SetMachine"}
IN_THE_RESPONSE |= {"AlterTiers", "AlterZkSession", "ChangeZnodes", "TouchZkSessions"}
FOR_NODES = IN_THE_RESPONSE | {"Envelope", "ExchangeShareState", "CallShareMembers", "DescribeMirrors", "CopyOffsets"}
FOR_NODES |= {"CutLogs", "SaveLogs", "FillLogs", "RestoreGroups", "DeliverScheduled"}
NOT_REFUSED_HERE = {"Fetch", "DescribeCluster", "DescribeDelegationToken", "AskRegistry", "CreateTopics"}
NOT_REFUSED_HERE |= {"ListGroups", "ListTransactions", "Produce", "OffsetCommit", "TxnOffsetCommit"}
"""These need no right, are checked by their handlers, or only hide a part of their response."""


def filled(hint, error_at=None):
    """A value in which each array has two rows. Its only error is in the last row, at the field with that path."""
    while hasattr(hint, "__supertype__"):
        hint = hint.__supertype__
    if hint is ErrorCode:
        return ErrorCode.NONE if error_at is None else CODE
    if get_origin(hint) in (Union, UnionType):
        return filled(next(each for each in get_args(hint) if each is not NoneType), error_at)
    if get_origin(hint) is tuple:
        return filled(get_args(hint)[0]), filled(get_args(hint)[0], error_at)
    if not is_dataclass(hint):
        return next(iter(hint)) if isinstance(hint, type(Enum)) else {str: "a", int: 1, bool: False}.get(hint, b"")
    hints, (first, _, rest) = get_type_hints(hint), (error_at or "").partition(".")
    needed = [each.name for each in fields(hint) if each.default is MISSING]
    needed += [each.name for each in fields(hint) if hints[each.name] is ErrorCode or get_args(hints[each.name])]
    values = {name: filled(hints[name]) for name in needed}
    return hint(**values | ({first: filled(hints[first], rest)} if first else {}))


def places_of_errors(hint):
    """The path of each error code in values of this type."""
    if hint is ErrorCode:
        return [""]
    if not is_dataclass(hint):
        return [place for each in get_args(hint) for place in places_of_errors(each)]
    hints = get_type_hints(hint)
    return [f"{one.name}.{place}".strip(".") for one in fields(hint) for place in places_of_errors(hints[one.name])]


class Counts(NullProbe):
    def __init__(self):
        self.counted = []

    def request(self, api, error, seconds, count=1):
        self.counted.append((api, error))


def caller(node=NO_NODE):
    return RequestContext(listener="PLAINTEXT", client_address="192.0.2.1:1", node_id=node)


def succeed(context, request):
    return filled(response_of(type(request)))


async def dispatched(request, handler, context, **options):
    """The response or the ApiError, and the error that was counted for it."""
    probe, routes = Counts(), {type(request): handler}
    dispatch = Dispatch(routes, client_quotas=SimpleNamespace(active=False), probe=probe, now=lambda: 0.0, **options)
    try:
        outcome = dispatch(context, request)
        if isinstance(outcome, Pending):
            await asyncio.wait([outcome])
            outcome = outcome.result()
    except ApiError as error:
        outcome = error
    [(api, code)] = probe.counted
    assert api == name_of(type(request))
    return outcome, code


def without_rights():
    authorizer = SimpleNamespace(refused=lambda *right, api: None)
    authorizer.allows = authorizer.allows_on_any = authorizer.is_super_user = lambda *right: False
    store = MetadataStore()
    return partial(AuthorizedDispatch, routes={}, authorizer=authorizer, store=store, is_current=lambda: True)


def request_of(name):
    """It is from node 1, if it names its sender."""
    request = filled(APIS[name])
    return replace(request, broker_id=1) if hasattr(request, "broker_id") else request


@pytest.mark.parametrize("name", APIS)
async def test_a_refusal_is_counted_however_a_handler_makes_it(name):
    def raises(context, request):
        raise ApiError(CODE)

    async def raises_later(context, request):
        raise ApiError(CODE)

    def refuses(context, request):
        return request.refusal(CODE, "no")

    async def refuses_later(context, request):
        return request.refusal(CODE, "no", in_every_row=True)

    for handler in (raises, raises_later, refuses, refuses_later):
        assert (await dispatched(request_of(name), handler, caller(1)))[1] is CODE, handler.__name__
    assert (await dispatched(request_of(name), succeed, caller(1)))[1] is ErrorCode.NONE


@pytest.mark.parametrize("name", APIS)
async def test_an_error_in_a_later_or_nested_row_is_counted(name):
    kind = response_of(APIS[name])
    for place in places_of_errors(kind):
        _, code = await dispatched(request_of(name), lambda *_, at=place: filled(kind, at), caller(1))
        assert code is (ErrorCode.NONE if (name, place) in NOT_ERRORS else CODE), place


@pytest.mark.parametrize("name", APIS)
async def test_a_refusal_by_the_rights_is_counted(name):
    facts, request = APIS[name].facts, request_of(name)
    _, code = await dispatched(request, succeed, caller(), authorize=without_rights())
    is_forwarded = facts.served_by is ServedBy.CONTROLLER and facts.sent_by is SentBy.ANYONE
    is_passed_on = name in NOT_REFUSED_HERE or (is_forwarded and name != "IncrementalAlterConfigs")
    assert (code is ErrorCode.NONE) is is_passed_on


async def test_rows_that_the_rights_refuse_count_although_the_handler_succeeds():
    authorize = without_rights()
    authorize.keywords["authorizer"].allows = lambda context, operation, kind, name: name == "mine"

    async def delete(context, request):
        return request.refusal(ErrorCode.NONE)

    request = APIS["DeleteGroups"](groups_names=("mine", "other"))
    response, code = await dispatched(request, delete, caller(), authorize=authorize)
    assert [each.error_code for each in response.results] == [ErrorCode.NONE, code]
    assert code is ErrorCode.GROUP_AUTHORIZATION_FAILED


@pytest.mark.parametrize("table", [RULES, CONTROLLER_RULES], ids=["node", "controller"])
def test_a_node_does_not_start_without_the_rules_of_an_api(table, monkeypatch):
    kind = APIS["DeleteTopics"]
    without_rights()(succeed, routes={kind: succeed})
    monkeypatch.delitem(table, kind)
    with pytest.raises(InvariantViolationError, match="no authorization rule: DELETE_TOPICS"):
        without_rights()(succeed, routes={kind: succeed})


def test_the_apis_for_nodes_are_declared_as_such():
    assert {name for name, each in APIS.items() if each.facts.sent_by is not SentBy.ANYONE} == FOR_NODES


@pytest.mark.parametrize("has_authorizer", [False, True])
@pytest.mark.parametrize("name", sorted(FOR_NODES))
async def test_only_a_node_with_its_own_id_reaches_the_handler(name, has_authorizer, caplog):
    options = {"authorize": without_rights()} if has_authorizer else {}
    request = request_of(name)
    refused = [(caller(), request)]
    if name != "Envelope":
        refused += [(caller(2), request), (caller(), replace(request, broker_id=NO_NODE))]
    for context, sent in refused:
        caplog.clear()
        with caplog.at_level(logging.INFO, "raftkafka.audit"):
            outcome, code = await dispatched(sent, lambda *_: pytest.fail("handled"), context, **options)
        assert code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        assert type(outcome) is (response_of(APIS[name]) if name in IN_THE_RESPONSE else ApiError)
        [line] = map(json.loads, caplog.messages)
        assert (line["event"], line["api"]) == ("refused", name_of(APIS[name]))
    assert (await dispatched(request, succeed, caller(1), **options))[1] is ErrorCode.NONE


@pytest.mark.parametrize("name", sorted(FOR_NODES - {"ChangeZnodes"}))
def test_a_request_for_nodes_cannot_be_sent_for_a_client(name, monkeypatch):
    """Not even if it had a rule at the controller."""
    monkeypatch.setattr("raftkafka.handlers.authorization.changes.CONTROLLER_RULES", {APIS[name]: pytest.fail})
    with pytest.raises(ApiError, match=r"INVALID_REQUEST: \w+ cannot be forwarded for a client"):
        ChangeRights(authorizer=None, settings=Settings())(
            caller(), MetadataStore().image, request_of(name), pytest.fail
        )
