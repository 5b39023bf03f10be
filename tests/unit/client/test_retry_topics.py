from __future__ import annotations

from itertools import product

import pytest

from raftkafka.client import RejectRecord, RetryLater, ShareRecord
from raftkafka.client.retry_later import verdict_in
from raftkafka.client.retry_origin import Origin, at_origin
from raftkafka.model.retry_topics import retry_topic
from raftkafka.model.schedules import schedule_of
from raftkafka.model.topics import collision_key, why_illegal


def test_each_group_and_topic_has_its_own_legal_name():
    groups = ["a", "a.b", retry_topic("a.b", "c").split(".")[1], "x_y", "a-b", "a b", "가", "나", "g" * 300, "g" * 301]
    topics = ["c", "b.c", "t" * 249, "t" * 248]
    names = [retry_topic(*each) for each in product(groups, topics)]
    assert names[0] == "__retry.a.c"
    assert len(set(map(collision_key, names))) == len(names)
    assert len({each.split(".")[1] for each in names}) == len(groups)
    assert not any(why_illegal(schedule_of(each)) for each in names)


@pytest.mark.parametrize(
    ("topic", "header", "is_copy"),
    [
        ("__retry.g.jobs", b"jobs 3 7", True),
        ("other", b"jobs 3 7", False),
        ("__retry.h.jobs", b"jobs 3 7", False),
        ("__retry.g.jobs", b"secret 3 7", False),
        ("__retry.g.jobs", b"jobs 3 -7", False),
        ("__retry.g.jobs", b"\xff 3 7", False),
        ("__retry.g.jobs", None, False),
    ],
)
def test_only_a_copy_in_the_groups_retry_topic_appears_at_its_origin(topic, header, is_copy):
    record = ShareRecord(topic, 0, 1, 0, None, b"", (("retry-of", header),), 1)
    assert at_origin("g", record)[:3] == (("jobs", 3, 7) if is_copy else (topic, 0, 1))


def test_a_copy_of_a_copy_names_its_origin_once():
    headers = Origin("jobs", 0, 1).put_in((("retry-of", b"old 0 0"), ("trace", b"1")))
    assert headers == (("trace", b"1"), ("retry-of", b"jobs 0 1"))


def test_a_task_group_has_a_verdict_only_if_nothing_else_has_failed():
    soon, late, rejection = RetryLater(1), RetryLater(60), RejectRecord()
    assert verdict_in(ExceptionGroup("", [rejection, soon, ExceptionGroup("", [late])])) is late
    assert verdict_in(ExceptionGroup("", [rejection])) is rejection
    assert verdict_in(mixed := ExceptionGroup("", [late, OSError()])) is mixed
