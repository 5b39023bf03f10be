"""The table of requests, which is derived from their classes."""

import re
from dataclasses import replace
from types import SimpleNamespace, new_class

import pytest

from raftkafka.model import api
from raftkafka.model.api.facts import BY_GROUP, Effect, Facts, SentBy, ServedBy
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce
from raftkafka.model.errors import InvariantViolationError

FACTS = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)
COMPLETE = {"api_key": 30_000, "facts": FACTS}


def declare(base, fields):
    return new_class("Unheard", (base,), exec_body=lambda body: body.update(fields, __module__=__name__))


def test_two_requests_cannot_share_an_api_key(monkeypatch):
    monkeypatch.setattr(Fetch, "api_key", Produce.api_key)
    with pytest.raises(InvariantViolationError, match="Fetch and Produce both have the API key 0"):
        api.requests.__wrapped__()


@pytest.mark.parametrize(
    ("name", "advice"), [("api_key", "`api_key: ClassVar[int] = ...`"), ("facts", "`facts = Facts(effect=...")]
)
def test_a_request_without_a_fact_fails_where_it_is_declared(name, advice):
    fields = {key: value for key, value in COMPLETE.items() if key != name}
    with pytest.raises(InvariantViolationError, match=re.escape(f"the request Unheard needs {advice}")):
        declare(api.Request["UnheardResponse"], fields)


@pytest.mark.parametrize("base", [api.Request, api.Request["FetchResponse"], Fetch], ids=["none", "other", "inherited"])
def test_a_request_must_name_its_own_response(base):
    with pytest.raises(InvariantViolationError, match=re.escape('the base class `Request["UnheardResponse"]`')):
        declare(base, COMPLETE)


def test_a_request_that_is_no_value_class_is_not_listed(monkeypatch):
    module = SimpleNamespace(UnheardResponse=new_class("UnheardResponse", (api.Response,)))
    monkeypatch.setattr(api, "import_module", lambda name: module)
    monkeypatch.setattr(api, "_found", lambda: [declare(api.Request["UnheardResponse"], COMPLETE)])
    with pytest.raises(InvariantViolationError, match="needs `@frozen`"):
        api.requests.__wrapped__()


def test_a_request_whose_module_lacks_the_response_is_not_listed(monkeypatch):
    monkeypatch.setattr(api, "_found", lambda: [declare(api.Request["UnheardResponse"], COMPLETE)])
    with pytest.raises(InvariantViolationError, match=re.escape("needs `class UnheardResponse(Response)`")):
        api.requests.__wrapped__()


@pytest.mark.parametrize(
    ("rows", "advice"), [(None, "`rows=Rows(...)` or a method `refusal`"), (BY_GROUP, "`rows` that name a field")]
)
def test_a_request_that_cannot_be_refused_is_not_listed(monkeypatch, rows, advice):
    monkeypatch.setattr(Produce, "facts", replace(Produce.facts, rows=rows))
    with pytest.raises(InvariantViolationError, match=re.escape(f"the request Produce needs {advice}")):
        api.requests.__wrapped__()
