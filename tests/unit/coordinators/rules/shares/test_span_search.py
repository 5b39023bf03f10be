"""Spans keep their counts, find the first available record in any order of questions, and note what changes."""

from raftkafka.coordinators.rules.shares.spans import Span, Spans, State


def spans_in(*states) -> Spans:
    """Each has two records."""
    spans = Spans()
    for at, state in enumerate(states):
        spans.append(Span(2 * at, 2 * at + 1, state, 1, 2))
    return spans


def test_a_search_from_a_later_offset_does_not_hide_earlier_records():
    spans = spans_in(State.AVAILABLE, State.ACQUIRED, State.AVAILABLE)
    found = [spans.first_available(*each) for each in [(2, 3), (2, 9), (0, 9)]]
    assert [each and each.first for each in found] == [None, 4, 0]


def test_a_new_state_moves_the_records_between_the_counts():
    spans = spans_in(State.AVAILABLE, State.AVAILABLE)
    spans.set_state(next(iter(spans)), State.ACQUIRED)
    assert (spans.count(State.AVAILABLE), spans.count(State.ACQUIRED), spans.records) == (2, 2, 4)


def test_an_empty_range_cuts_nothing():
    spans = spans_in(State.AVAILABLE)
    assert (spans.cut(1, 0), len(spans)) == ([], 1)


def test_new_spans_are_noted_up_to_the_limit():
    for limit, noted in (0, None), (1, {(0, 1)}):
        spans = Spans()
        spans.take_changes(limit)
        assert spans.take_changes(limit) == (set() if limit else None)
        spans.append(Span(0, 1, State.ACQUIRED, 1, 2))
        assert spans.take_changes(0) == noted
