"""Facts about one log never contradict each other, and facts about a fork do."""

from __future__ import annotations

from itertools import accumulate

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.adapters.raft.spans import lineage_of
from raftkafka.broker.logs import history_files
from raftkafka.model.errors import CorruptionError
from raftkafka.model.lineage import FACTS_MAX, Landmark, Lineage, Span

STEPS = st.lists(st.sampled_from([0, 0, 1, 2]), min_size=2, max_size=20)


def entries(steps: list[int], *, index: int = 1, term: int = 0, token: bytes = b"a") -> list[tuple[bytes, int, int]]:
    """The entries after `index`, from a new term on. Each step raises the term."""
    return [(b"\x01" + token, index + 1 + at, term + 1 + rise) for at, rise in enumerate(accumulate(steps))]


@given(STEPS, st.data())
def test_parts_of_one_log_agree(steps: list[int], data: st.DataObject) -> None:
    log, known = entries(steps), Lineage()
    for _ in range(3):
        start, end = sorted(data.draw(st.integers(0, len(log))) for _ in range(2))
        part = lineage_of(log[start:end])
        assert not known.contradicts(part)
        known = known.joined(part)
    assert known.joined(lineage_of(log)) == lineage_of(log)
    assert Lineage.decode(known.encode()) == known


@given(STEPS, STEPS, st.data())
def test_a_fork_contradicts_the_log_but_not_their_common_part(
    steps: list[int], later: list[int], data: st.DataObject
) -> None:
    log = entries(steps)
    common = log[: data.draw(st.integers(1, len(log) - 1))]
    _, index, term = common[-1]
    fork = lineage_of(common + entries(later, index=index, term=term, token=b"b"))
    assert fork.contradicts(lineage_of(log))
    assert lineage_of(log).contradicts(fork)
    assert not fork.contradicts(lineage_of(log).up_to(index))


@pytest.mark.parametrize(
    ("spans", "continues"),
    [
        ([Span(2, 5, 9)], True),
        ([Span(1, 2, 3), Span(2, 7, 12), Span(4, 13, 20)], True),
        ([Span(2, 5, 8)], False),
        ([Span(2, 5, 8), Span(3, 9, 20)], False),
        ([Span(2, 5, 9), Span(4, 11, 20)], False),
        ([Span(4, 10, 20)], False),
    ],
    ids=["same", "earlier gap", "shorter", "fork", "later gap", "forgotten"],
)
def test_a_lineage_continues_another_only_without_a_gap(spans: list[Span], continues: bool) -> None:
    assert Lineage(spans=tuple(spans)).continues(Lineage(spans=(Span(2, 5, 9),))) is continues


def test_the_founding_outlasts_any_number_of_elections() -> None:
    terms = range(1, 2 * FACTS_MAX)
    many = Lineage(spans=tuple(Span(n, n, n) for n in terms), landmarks=tuple(Landmark(n, n, n) for n in terms))
    kept = Lineage(landmarks=(Landmark(0, 3, 1_000),)).joined(many)
    assert len(kept.spans) == len(kept.landmarks) == FACTS_MAX
    assert kept.contradicts(Lineage(landmarks=(Landmark(0, 3, 1_001),)))


def test_a_torn_lineage_or_file_is_refused() -> None:
    lineage = Lineage(spans=(Span(1, 2, 9, 7),), landmarks=(Landmark(0, 3, 1_000),))
    file = history_files.encode("shop", lineage)
    assert history_files.decode(file) == ("shop", lineage)
    for decode, content in ((Lineage.decode, lineage.encode()), (history_files.decode, file)):
        for end in range(len(content)):
            with pytest.raises(CorruptionError):
                decode(content[:end])
