"""The generator, the comparison, the shrinker and the page, without a broker."""

from __future__ import annotations

import asyncio
import json
from collections import Counter

import pytest

from tests.conformance.histories import comparing, page
from tests.conformance.histories.comparing import first_difference
from tests.conformance.histories.generator import STEPS_MAX, STEPS_MIN, history_of
from tests.conformance.histories.known import Known
from tests.conformance.histories.shrinking import shrunk
from tests.conformance.histories.step import KINDS, RightsStep, from_json
from tests.conformance.histories.steps.acls import CreateAcls
from tests.conformance.histories.steps.groups import Heartbeat
from tests.conformance.histories.steps.offsets import OffsetCommit
from tests.conformance.histories.steps.topics import DeleteTopics
from tests.conformance.histories.turns import Turns

VERSIONS = dict.fromkeys(KINDS, range(3, 6))
BEAT = Heartbeat(version=3)
COMMIT = OffsetCommit(version=9, places=["t/0"])


@pytest.fixture
def listed(monkeypatch):
    """Two known differences, which match by our answer."""
    harmless = Known("harmless", "", "", lambda found: found.ours == "HARMLESS")
    lasting = Known("lasting", "", "", lambda found: found.ours == "LASTING", diverges=True)
    monkeypatch.setattr(comparing, "KNOWN", (harmless, lasting))


def test_a_seed_determines_a_history_that_survives_json():
    histories = [history_of(seed, VERSIONS) for seed in range(100)]
    assert histories[7] == history_of(7, VERSIONS) != histories[8]
    assert all(STEPS_MIN <= len(each) <= STEPS_MAX for each in histories)
    steps = [step for each in histories for step in each]
    plain = {api for api, kind in KINDS.items() if not issubclass(kind, RightsStep)}
    assert {step.api for step in steps} == plain | {"IncrementalAlterConfigs"}  # it prepares share groups
    assert {step.version for step in steps} == {3, 4, 5}
    assert [from_json(json.loads(json.dumps(step.to_json()))) for step in steps] == steps


def test_the_user_sends_every_api_and_only_few_histories_need_the_brokers_for_themselves():
    histories = [history_of(seed, dict.fromkeys(KINDS, range(6)), with_rights=True) for seed in range(60)]
    steps = [step for each in histories for step in each]
    assert {step.api for step in steps if not step.by_operator} == KINDS.keys()
    assert 0 < sum(any(step.is_global for step in each) for each in histories) < 15
    assert not any(step.localized().is_global for step in steps)
    assert [from_json(json.loads(json.dumps(step.to_json()))) for step in steps] == steps


def test_a_known_difference_does_not_excuse_another_verdict(listed):
    def compared(kafkas):
        return first_difference([COMMIT], [{"t/0 error": "HARMLESS"}], [{"t/0 error": kafkas}])

    assert compared("NONE") is None
    assert compared("TOPIC_AUTHORIZATION_FAILED").key == "t/0 error"


async def test_a_history_with_a_global_acl_plays_alone():
    turns, playing, seen = Turns(), set(), []

    async def play(name, principal):
        async with turns.of([CreateAcls(version=3, acls=[f"DENY {principal} * READ TOPIC LITERAL *"])]):
            playing.add(name)
            await asyncio.sleep(0)
            seen.append("".join(sorted(playing)))
            playing.remove(name)

    await asyncio.gather(play("a", "user"), play("b", "user"), play("c", "*"), play("d", "user"))
    assert seen == ["ab", "b", "c", "d"]


def test_the_first_difference_names_the_error_before_its_consequences():
    kafkas = [{"error": "NONE"}, {"t/0 offset": 3, "t/0 error": "NONE"}, {"error": "NONE"}]
    ours = [{"error": "NONE"}, {"t/0 error": "CORRUPT_MESSAGE"}, {"error": "UNKNOWN_MEMBER_ID"}]
    assert first_difference([BEAT] * 3, kafkas, kafkas) is None
    found = first_difference([BEAT] * 3, ours, kafkas)
    assert (len(found.history), found.kind) == (2, "Heartbeat error: CORRUPT_MESSAGE, Kafka NONE")


def test_a_known_difference_hides_later_ones_only_if_the_states_diverge(listed):
    def compared(ours):
        history, tally = [COMMIT, BEAT], Counter()
        found = first_difference(history, [{"t/0 error": ours}, {"error": "A"}], [{"t/0 error": "NONE"}, {}], tally)
        return found and found.step.api, tally.total()

    assert compared("HARMLESS") == ("Heartbeat", 1)
    assert compared("LASTING") == (None, 1)
    assert compared("UNLISTED") == ("OffsetCommit", 0)


async def test_shrinking_keeps_only_what_the_difference_needs():
    async def trial(history):
        """A broker that fails a static member's heartbeat after the deletion of topic `v`."""
        ours, is_broken = [], False
        for step in history:
            is_broken |= step.api == "DeleteTopics" and step.topic == "v"
            ours.append({"error": "LOST"} if is_broken and step.api == "Heartbeat" and step.instance == "x" else {})
        return first_difference(history, ours, [{}] * len(history))

    noise = history_of(1, VERSIONS)
    cause, effect = DeleteTopics(version=5, topic="v", id_age=1), Heartbeat(version=3, instance="x", member_age=2)
    short = await shrunk(await trial([*noise, cause, *noise, effect, *noise]), trial)
    assert short.history == [DeleteTopics(version=5, topic="v"), Heartbeat(version=3, instance="x")]


def test_the_page_of_differences_is_up_to_date():
    assert page.PAGE.read_text(encoding="utf-8") == page.text(), "run: python -m tests.conformance.histories.page"
