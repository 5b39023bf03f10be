"""What the check of a link says about the schemas of its source."""

from __future__ import annotations

import asyncio
import json

import pytest

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.schemas.errors import Code, InvalidSchemaError, RegistryError
from raftkafka.services.links.controller.survey.findings import Findings
from raftkafka.services.links.controller.survey.schemas import Schemas
from raftkafka.services.registry import schema_check
from raftkafka.services.registry.schema_check import SourceSchemas


@pytest.fixture
def parsed(monkeypatch):
    """The texts that the sandbox was asked to parse. Each text says how that ends."""
    texts = []

    async def run(self, task, source, normalize):
        texts.append(source.text)
        if source.text == "no library":
            raise RegistryError(Code.MISSING_LIBRARY, "pip install 'raftkafka[registry]'")
        if source.text.startswith("bad"):
            raise InvalidSchemaError("x" * 500)
        if source.text == "slow":
            await asyncio.Event().wait()
        return source.text

    monkeypatch.setattr(schema_check.Sandbox, "run", run)
    return texts


def check_of(*texts, verdicts=None):
    check = SourceSchemas({} if verdicts is None else verdicts)
    for number, text in enumerate(texts, start=1):
        key = {"keytype": "SCHEMA", "subject": "s", "version": number, "magic": 1}
        check.add(number, json.dumps(key).encode(), json.dumps({"id": number, "schema": text}).encode())
    return check


async def test_the_findings_are_bounded_and_count_what_they_leave_out(parsed):
    check = check_of(*[f"bad {number}" for number in range(10)], "good")
    check.add(12, b"not JSON", None)
    await check.parse()
    malformed, more, *named = check.findings(5)
    assert "skips 1 malformed record(s) of the source's registry, first at offset 12" in malformed
    assert more.startswith("7 older schemas")
    assert [each.partition(" keeps")[0] for each in named] == [f"subject 's' version {n} (id {n})" for n in (10, 9, 8)]
    assert max(map(len, named)) < 400


async def test_a_missing_library_blames_no_schema(parsed):
    check = check_of(*["no library"] * 9)
    await check.parse()
    assert check.findings(5) == ["9 of the source's schemas are not examined: pip install 'raftkafka[registry]'"]


async def test_a_slow_schema_holds_up_no_other_and_the_next_check_continues(parsed):
    verdicts = {}
    for expected in (["slow", "bad", "good"], ["slow"]):
        parsed.clear()
        check = check_of("good", "bad", "slow", verdicts=verdicts)
        parsing = asyncio.create_task(check.parse())
        while len(parsed) < len(expected) or check._unexamined != 1:
            await asyncio.sleep(0)
        parsing.cancel()
        await asyncio.wait([parsing])
        left, named = check.findings(5)
        assert parsed == expected
        assert left.startswith("1 of the source's schemas are not examined: the time has run out")
        assert named.startswith("subject 's' version 2 (id 2)")


def test_the_memory_is_bounded(monkeypatch):
    monkeypatch.setattr(schema_check, "KEPT_MAX_BYTES", 10_000)
    check_of("a" * 5_000)
    with pytest.raises(ApiError, match="of memory"):
        check_of("a" * 5_000, "b" * 5_000)


def test_a_missing_right_is_a_remark():
    found = Findings()
    Schemas(check_of()).report(found, ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    [remark] = found.listed()
    assert not remark.error_code
    assert remark.message == "the schemas are not examined: the link's user may not read _schemas"
