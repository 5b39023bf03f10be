"""Compares a transcript with that of release 0.6.0. Each tolerated difference has its reason here or in `transcript.py`.

Release 0.6.0 has two paths for these APIs, which may serve simultaneous requests in another order, so a run has to
agree with one of them. `transcript.py` tolerates further differences. The scripts leave out what has changed on
purpose, such as negative offsets in commits.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import zip_longest
from typing import Any, Final

from tests.simulation.streams.baseline import WAYS, Baseline
from tests.simulation.streams.transcript import Seen, Transcript

LATE_MAX_S: Final = 0.003
"""The release rounded the rest of some waits to milliseconds. Pipelined writes may be taken in different loop
iterations, so the later ones can need a sync and a follower's round of their own, which take 2 ms.
"""


def findings_of(script: int | str, today: Transcript, baseline: Baseline) -> list[str]:
    """Empty if the run has no violation, and agrees with one path of the release."""
    findings = []
    for way in WAYS:
        if not (found := differences(baseline.play(script, way), today)):
            return today.violations
        findings.append(f"beside the release's {way} path: {'; '.join(found)}")
    return today.violations + findings


def differences(wanted: Transcript, got: Transcript) -> list[str]:
    """The first difference in the responses, or else those in the totals. The clients react, so later ones follow from it."""
    if found := sorted(_first_of_each_client(wanted, got)):
        at, text = found[0]
        steps = [name for when, name in wanted.told if when <= at]
        return [f"after step {len(steps)} ({', '.join(steps[-4:])}), {text}"]
    return [
        f"{name} of {key}: {got.totals[name].get(key)} instead of {totals.get(key)}"
        for name, totals in wanted.totals.items()
        for key in {**totals, **got.totals[name]}
        if not _is_same_total(name, key, totals.get(key), got)
    ]


def _is_same_total(name: str, key: Any, wanted: Any, transcript: Transcript) -> bool:
    got = transcript.totals[name].get(key)
    # The release counted a request at another moment on each path. That shows if its connection ends before the response.
    if (name, key) == ("requests", "PRODUCE") or (name == "errors" and key[0] == "PRODUCE"):
        return abs((got or 0) - (wanted or 0)) <= transcript.abandoned["Produce"]
    if (name, key) == ("Kafka's requests", "OFFSET_COMMIT"):
        return abs(wanted - got) <= transcript.abandoned["OffsetCommit"]
    return got == wanted


def _first_of_each_client(one: Transcript, other: Transcript) -> Iterator[tuple[float, str]]:
    for name, seen in one.seen.items():
        for wanted, got in zip_longest(seen, other.seen.get(name, ())):
            if wanted is None or got is None or not _is_same(wanted, got):
                at = min(each.at for each in (wanted, got) if each is not None)
                yield at, f"{name} gets\n    {_shown(got)}\n  instead of\n    {_shown(wanted)}"
                break


def _is_same(wanted: Seen, got: Seen) -> bool:
    if got.api in ("unasked", "unreadable") or abs(wanted.at - got.at) > LATE_MAX_S or wanted.head != got.head:
        return False
    # In a session, the release repeated an unchanged partition after a new leader epoch.
    omitted = [each for each in wanted.entries if wanted.in_session and each[1] and each not in got.entries]
    return [each for each in wanted.entries if each not in omitted] == got.entries


def _shown(seen: Seen | None) -> str:
    return "nothing" if seen is None else f"{seen.api} at {seen.at:.4f}, {seen.text}"
