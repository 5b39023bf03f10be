"""Records are applied while a handler pauses, or waits for the parser."""

from __future__ import annotations

from itertools import count

import pytest

from raftkafka.model.slices import PAUSE, unpaused
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry import decision, registration
from raftkafka.services.registry.records import NOOP
from raftkafka.services.registry.spellings import Reading
from tests.unit.services.registry.handlers.letters import LetterRegistry, properties
from tests.unit.services.registry.nodeless import Rights


async def test_a_refusal_is_decided_again_only_after_a_change_until_it_repeats(registry):
    """The verdict on a schema beyond the limits does not depend on the state."""
    for text, changes, decisions in (("a!", 0, 1), ("a!", 1, 2), ("a!", 9, 2), ("a#", 9, 1)):
        left = [NOOP] * changes
        registry.parser.meanwhile = lambda task, text, left=left: left and registry.state.apply(left.pop())
        registry.parser.asked.clear()
        assert (await registry.register("s", text), len(registry.parser.asked)) == (42201, decisions), (text, changes)


async def test_a_registration_succeeds_however_many_others_overtake_it(registry, monkeypatch):
    check, overtaking = registration._check_successor, iter(range(9))

    async def overtaken(state, call, subject, schema):
        await check(state, call, subject, schema)
        if (number := next(overtaking, None)) is not None:
            state.apply(NOOP)
            raise RegistryError(Code.NOT_PERMITTED, f"Subject s already has version {number}")

    monkeypatch.setattr(registration, "_check_successor", overtaken)
    assert await registry.register("s", "a") == (1, 1)


async def test_a_denial_is_audited_once_although_the_state_has_changed(registry):
    await registry("PUT /mode", {"mode": "IMPORT"})
    registry.parser.meanwhile = lambda task, text: registry.state.apply(NOOP)
    rights = Rights({"WRITE s"})
    with pytest.raises(RegistryError, match="is denied operation ALTER_CONFIGS on the registry"):
        await registry.decide("POST /subjects/s/versions", {"schema": "a", "id": 1}, rights)
    assert rights.refused == ["ALTER_CONFIGS "]


async def test_a_right_that_is_granted_during_a_request_is_not_denied(registry):
    registry.store("s", 1, 1, "a")
    rights = Rights(set())
    rights.admits = lambda operation, subject: True
    assert (await registry.decide("GET /schemas/ids/1/subjects", None, rights)).body == b'["s"]'


def remove(registry):
    registry.append({"keytype": "SCHEMA", "subject": "s", "version": 1}, None)


def overwrite(registry):
    """Another request has parsed the new schema."""
    registry.store("s", 1, 9, "z")
    registry.state.note_reading(registry.state.version("s", 1), Reading(keys=(0,)))


@pytest.mark.parametrize("change", [remove, overwrite])
async def test_a_lookup_gives_the_old_or_the_new_answer_whenever_its_version_changes(monkeypatch, change):
    def if_due():
        if next(pauses) == at:
            with unpaused():
                change(registry)

    async def in_slices(function, *arguments):
        token = PAUSE.set(if_due)
        try:
            return function(*arguments)
        finally:
            PAUSE.reset(token)

    monkeypatch.setattr(decision, "in_slices", in_slices)
    answers = set()
    for at in count():
        registry, pauses = LetterRegistry(), count()
        registry.store("s", 1, 1, "a ")
        registry.store("s", 2, 2, " a", metadata=properties(k="v"))
        registry.store("s", 3, 3, "b")
        answers.add(await registry.look_up("s", "a"))
        if next(pauses) <= at:
            break
    assert answers == {(1, 1), 40403}
