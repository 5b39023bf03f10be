"""Spans that lie far apart are cut and removed without a walk between them, and each change is noted."""

from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.coordinators.rules.shares.spans import Span, Spans, State
from tests.support.example_counts import examples


def many(count: int = 100) -> Spans:
    spans = Spans()
    for first in range(0, 4 * count, 4):
        spans.append(Span(first, first + 2, State.ACQUIRED, 1, 3))
    return spans


def offsets(spans) -> list[int]:
    return [at for each in spans for at in range(each.first, each.last + 1)]


@settings(max_examples=examples(100))
@given(st.sets(st.integers(0, 140), max_size=6))
def test_only_the_records_within_the_ranges_are_removed(places):
    spans, ranges = many(), [(3 * each, 3 * each + 1, None) for each in sorted(places)]
    before, asked = offsets(spans), {at for first, last, _ in ranges for at in (first, last)}
    spans.take_changes(100)
    found = [span for span, _ in spans.cut_all(ranges)]
    assert (offsets(found), offsets(spans)) == ([at for at in before if at in asked], before)
    spans.remove_all(found)
    assert offsets(spans) == [at for at in before if at not in asked]
    assert spans.records == spans.count(State.ACQUIRED) == len(offsets(spans))
    assert spans.take_changes(0) == {(each.first, each.last) for each in found}


def test_changes_beyond_the_limit_are_not_kept():
    spans = many(3)
    assert spans.take_changes(2) is None
    for span in spans:
        spans.set_state(span, State.WAITING)
    assert spans.take_changes(2) is None
    assert spans.take_changes(2) == set()
