"""Streams of frames get the same responses as from release 0.6.0, and each deliberate bug is found."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache

import pytest

from tests.simulation.streams.baseline import Baseline
from tests.simulation.streams.comparing import differences, findings_of
from tests.simulation.streams.playing import play
from tests.simulation.streams.script import play_of
from tests.simulation.streams.stories import STORIES, story
from tests.simulation.streams.transcript import Transcript, transcript_of
from tests.simulation.uncompiled import on_sources


@pytest.fixture(scope="module")
def baseline() -> Iterator[Baseline]:
    with Baseline() as started:
        yield started


@pytest.mark.core
def test_a_short_stream_breaks_no_invariant() -> None:
    run = play(play_of(1, steps=30))
    assert not run.violations
    apis = {each.api for events in run.events.values() for each in events}
    assert apis >= {"Produce", "Fetch", "OffsetCommit"}
    assert apis.isdisjoint({"unasked", "unreadable"})


@pytest.mark.parametrize("script", [*range(1, 7), *STORIES])
def test_a_seed_or_a_story_gets_the_responses_of_the_release(script: int | str, baseline: Baseline) -> None:
    played = story(script) if isinstance(script, str) else play_of(script)
    findings = findings_of(script, transcript_of(play(played)), baseline)
    assert not findings, "\n".join(findings)


def findings_by_bug() -> dict[str, list[str]]:
    """The test above shows that a story without the bug has the release's responses."""
    from tests.simulation.streams.bugs import BUGS  # compiled classes lack some of their functions

    def told(name: str) -> Transcript:
        return transcript_of(play(story(name)))

    sound, findings = cache(told), {}
    for name, bug in BUGS.items():
        assert not sound(bug.story).violations
        with bug.applied():
            got = told(bug.story)
        findings[name] = got.violations + differences(sound(bug.story), got)
    return findings


def test_each_deliberate_bug_is_found_by_its_effect() -> None:
    findings = on_sources(findings_by_bug)
    for name, found in findings.items():
        print(name, *found[:1], sep=": ")
    assert [name for name, found in findings.items() if not found] == []
    assert [name for name, found in findings.items() if "Traceback" in str(found) or "uncaught" in str(found)] == []
