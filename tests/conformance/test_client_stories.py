"""Eight clients with default settings end each story as they do on Apache Kafka 4.4.0."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from tests.conformance.client_stories.readers import CLIENTS, ENDLESS, Reader
from tests.conformance.client_stories.record import apache_kafka, differences, recorded
from tests.conformance.client_stories.stage import NODES, SETTINGS, Record, Stage
from tests.conformance.client_stories.stories import STORIES
from tests.support.apache_kafka import MISSING

NOT_BUILT = next((each.missing for each in CLIENTS if each.missing), "")
REFRESH = "if this is right, record it with `python -m tests.conformance.client_stories.record`"

pytestmark = [pytest.mark.timeout(900), pytest.mark.skipif(bool(NOT_BUILT), reason=NOT_BUILT)]


@pytest.mark.long
@pytest.mark.parametrize("story", STORIES)
def test_story_ends_as_on_apache_kafka(story: str, new_cluster) -> None:
    @contextlib.contextmanager
    def nodes() -> Iterator[Stage]:
        with contextlib.closing(new_cluster(len(NODES), SETTINGS)) as cluster:
            cluster.start()
            asyncio.run(cluster.ready())
            with contextlib.closing(Stage(cluster.bootstrap, cluster.kill)) as stage:
                yield stage

    found = differences(story, nodes)
    assert not found, "\n".join(found)


@pytest.mark.nightly
@pytest.mark.skipif(MISSING is not None, reason=MISSING or "")
@pytest.mark.parametrize("story", STORIES)
def test_apache_kafka_agrees_with_the_record(story: str) -> None:
    found = differences(story, apache_kafka)
    assert not found, "\n".join([*found, REFRESH])


@pytest.mark.long
def test_every_recorded_reader_reaches_the_end() -> None:
    """Otherwise a story could pass because it fails in the same way on both sides."""
    endings = {row["records"] for story in recorded().values() for row in story.values()}
    assert all(each.startswith("all from ") for each in endings), endings


@pytest.mark.long
@pytest.mark.parametrize(
    ("delivered", "verdict"),
    [
        (["0 k a", "2 k b", "3 k c"], "all from 0"),
        (["2 k b", "3 k c"], "all from 2"),
        (["0 k a", "3 k c"], "partition 0 is not its log: offsets [0, 3]"),
        (["0 k a", "2 k b"], "partition 0 is not its log: offsets [0, 2]"),
        (["3 k c", "2 k b"], "partition 0 is not its log: offsets [3, 2]"),
        (["3 k other"], "partition 0 is not its log: offsets [3]"),
        ([], "partition 0 is not its log: offsets []"),
        (["3 k c"] * 3, "2 repeated deliveries"),
        (["3 k c"] * ENDLESS, "delivers offset 3 for ever"),
    ],
)
def test_only_the_exact_rest_of_the_log_counts_as_all(delivered: list[str], verdict: str) -> None:
    topic = SimpleNamespace(logs=[[Record(0, "k", "a"), Record(2, "k", "b"), Record(3, "k", "c")]])
    reader = Reader(CLIENTS[0], "role", topic)
    for each in delivered:
        reader.take("got", f"0 {each}")
    assert reader.records() == verdict
