"""The metrics of schedules: one row for each topic, in which a leader that is still reading its log is late."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from raftkafka.coordinators.schedules import statistics
from raftkafka.model.errors import ApiError, ErrorCode

READING = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS


class Led(NamedTuple):
    topic: str
    index: int = 0
    mirror: str | None = None

    @property
    def topic_partition(self):
        return self


class Node:
    """`answers` has what each led partition says: its count and its lateness in milliseconds, or an error."""

    def __init__(self, monkeypatch):
        self.answers, self.now = {}, 0.0
        with monkeypatch.context() as patch:
            patch.setattr(asyncio, "get_running_loop", lambda: SimpleNamespace(time=lambda: self.now))
            self._read = statistics.ScheduleStatisticsReader(self)

    def led(self):
        return iter(self.answers)

    def describe(self, key, limit):
        if isinstance(answer := self.answers[key], ErrorCode):
            raise ApiError(answer)
        return SimpleNamespace(waiting=answer[0], late_ms=answer[1])

    def scrape(self, at, answers):
        self.now, self.answers = at, answers
        return {each.topic: (each.waiting, each.late_s) for each in self._read()}


@pytest.fixture
def node(monkeypatch):
    return Node(monkeypatch)


def test_a_topic_has_the_sum_of_its_counts_and_its_worst_lateness(node):
    answers = {Led("a", 0): (3, 1_500), Led("a", 1): (4, 0), Led("lost"): ErrorCode.NOT_LEADER_OR_FOLLOWER}
    assert node.scrape(0, answers) == {"a": (7, 1.5)}


def test_a_leader_is_late_for_as_long_as_it_reads_its_log_unless_it_is_a_standby(node):
    reading = {Led("a"): READING, Led("standby", mirror="link"): READING}
    assert [node.scrape(at, reading) for at in (10, 25, 400)] == [{"a": (0, late_s)} for late_s in (0, 15, 390)]
    assert node.scrape(410, {Led("a"): (5, 0)}) == {"a": (5, 0)}
    assert node.scrape(900, reading) == {"a": (0, 0)}


def test_the_schedules_that_are_most_late_get_the_series(node, monkeypatch):
    monkeypatch.setattr(statistics, "SCHEDULES_MAX", 2)
    assert node.scrape(0, {Led("a"): (9, 0), Led("b"): (1, 5), Led("c"): (2, 0)}).keys() == {"a", "b"}
