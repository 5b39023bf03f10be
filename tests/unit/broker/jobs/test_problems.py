"""The table keeps a problem's age, ends it in time, and sums up many problems without leaking names."""

from __future__ import annotations

import pytest

from raftkafka.broker.jobs import summary
from raftkafka.broker.jobs.problems import EXPIRING_MAX, ProblemKey, Problems, Symptom
from raftkafka.broker.jobs.task_kinds import TaskKind

KEY = ProblemKey(TaskKind.RETENTION, "t-0")


class Table(Problems):
    def __init__(self):
        super().__init__(lambda: self.time)
        self.time = 0.0


@pytest.fixture
def table():
    return Table()


def test_a_problem_shows_and_is_logged_after_its_grace_and_keeps_its_age(table, caplog):
    caplog.set_level("INFO")
    table.note(KEY, "first", grace_s=15)
    table.time = 14
    table.note(KEY, "second", grace_s=15)
    assert (table.current(), caplog.messages) == ([], [])
    table.time = 15
    assert [(each.since, each.causes) for each in table.current()] == [(0, ("second",))]
    assert table.current(TaskKind.FLUSH) == []
    table.solve(KEY)
    assert table.current() == []
    assert caplog.messages == ["retention (t-0): second", "retention (t-0) works again"]


def test_an_expired_problem_is_gone_even_without_a_review(table):
    table.note(KEY, "why", lasts_s=30)
    table.time = 30
    assert table.get(KEY) is None
    table.note(KEY, "why", lasts_s=30)
    table.time = 100
    table.note(KEY, "why", lasts_s=30)
    assert table.get(KEY).since == 100


def test_clients_cannot_fill_the_table(table):
    for number in range(EXPIRING_MAX + 5):
        table.note(KEY._replace(subject=number), "why", lasts_s=30)
    assert len(table.current()) == EXPIRING_MAX


def test_a_summary_is_bounded_and_counts_every_problem(table, caplog):
    caplog.set_level("ERROR")  # pytest-xdist cannot send a captured line that is not UTF-8
    for number in range(100):
        table.note(KEY._replace(subject=f"t-{number}"), "\udcff" * 5_000 if number < 50 else f"cause {number}")
        table.time += 1
    rows = summary.summarize(table, 1, with_names=True)
    assert [(each.count, each.age_ms) for each in rows] == [(50, 100_000), (1, 50_000), (49, 49_000)]
    assert rows[0].subjects == ("t-0", "t-1", "t-2")
    assert len(rows[0].cause.encode()) < 1_100


def test_a_summary_without_names_has_no_subject_and_no_free_text(table):
    for symptom in (Symptom.ERROR, Symptom.EXCEPTION):
        table.note(ProblemKey(TaskKind.MARKERS, "secret", symptom), "secret" if symptom == "error" else "a bug")
    rows = summary.summarize(table, 1, with_names=False)
    assert [each.action for each in rows] == ["check_transactions", "report_bug"]
    assert "secret" not in repr(rows)
