"""The bounds of the check of a link's schemas, and what it says about deleted and incomplete ones."""

from __future__ import annotations

import asyncio
import json

import pytest

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.registry import schema_check
from raftkafka.services.registry.schema_check import SourceSchemas
from tests.unit.services.registry.handlers.letters import Letters, to


class Sandbox(Letters):
    is_running = False

    async def run(self, task, *arguments):
        self.is_running = True
        return await self.ask(task.removeprefix("tasks:"), *arguments)

    async def stop(self):
        self.is_running = False


@pytest.fixture
def sandbox(monkeypatch):
    made = Sandbox()
    monkeypatch.setattr(schema_check, "Sandbox", lambda: made)
    return made


async def findings(*values, verdicts=None):
    check = SourceSchemas({} if verdicts is None else verdicts)
    for number, value in enumerate(values, 1):
        key = {"keytype": "SCHEMA", "subject": "s", "version": number}
        check.add(number, json.dumps(key).encode(), json.dumps({"id": number, **value}).encode())
    await check.parse()
    return check.findings(10)


async def test_valid_schemas_give_no_finding_and_leave_no_process(sandbox):
    """A schema without a normal form is valid."""
    assert await findings({"schema": "a?"}, {"schema": "b", "references": [to("s")]}) == []
    assert not sandbox.is_running


async def test_a_finding_names_the_first_malformed_record_and_each_schema_with_its_reason(sandbox):
    incomplete = {"schema": "b", "references": [to("t")]}
    malformed, missing, deleted = await findings({}, {}, {"schema": "a!", "deleted": True}, incomplete)
    assert "skips 2 malformed record(s) of the source's registry, first at offset 1:" in malformed
    assert missing.startswith("subject 's' version 4 (id 4) ")
    assert missing.endswith("here: reference 't' needs version 1 of subject 't', which does not exist")
    assert deleted.startswith("subject 's' version 3 (id 3, deleted) ")


async def test_verdicts_are_kept_up_to_their_limit(sandbox, monkeypatch):
    monkeypatch.setattr(schema_check, "VERDICTS_MAX", 1)
    verdicts = {}
    for texts, parsed in (("a", "a"), ("ab", "b"), ("a", "a")):
        sandbox.asked.clear()
        await findings(*[{"schema": each} for each in texts], verdicts=verdicts)
        assert sandbox.asked == [("text", parsed)], texts


def test_keys_and_values_count_towards_the_memory_and_tombstones_do_not(monkeypatch):
    monkeypatch.setattr(schema_check, "KEPT_MAX_BYTES", 10_000)
    check = SourceSchemas({})
    check.add(0, b"k" * 4_000, b"v" * 4_000)  # Each version is charged 2,000 bytes for its indexes.
    check.add(1, b"k", None)
    with pytest.raises(ApiError) as refused:
        check.add(2, None, b"")
    assert refused.value.code is ErrorCode.RECORD_LIST_TOO_LARGE


async def test_the_newest_schemas_are_named_first_even_if_they_take_longest(sandbox, monkeypatch):
    older_is_parsed, run = asyncio.Event(), sandbox.run

    async def slowly(task, source, *arguments):
        if source.text == "new!":
            await older_is_parsed.wait()
            await asyncio.sleep(0.01)
        older_is_parsed.set()
        return await run(task, source, *arguments)

    monkeypatch.setattr(sandbox, "run", slowly)
    found = await findings({"schema": "old!"}, {"schema": "new!"})
    assert [each.rpartition(" ")[2] for each in found] == ["new!", "old!"]
