"""How the stories end on three brokers of Apache Kafka 4.4.0, and the comparison with that.

`python -m tests.conformance.client_stories.record` plays them there and rewrites `ON_APACHE_KAFKA`.
"""

from __future__ import annotations

import contextlib
import json
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Final, TypedDict

from tests.conformance.client_stories.stage import NODES, SETTINGS, Stage
from tests.conformance.client_stories.stories import STORIES, Ending
from tests.support.apache_kafka import ApacheKafka

ON_APACHE_KAFKA: Final = Path(__file__).with_name("on_apache_kafka.json")
TIMEOUT: Final = "timeout"
"""This kind of error is not compared. A busy machine trips short timers, such as KafkaJS's one second to connect."""
TRIES: Final = 3


class Row(TypedDict):
    """How one group ends. `errors` has the kinds of error that its application gets."""

    records: str
    errors: list[str]


def rows(ending: Ending) -> dict[str, Row]:
    return {
        reader.group: {"records": records, "errors": sorted(reader.errors.keys() - {TIMEOUT})}
        for reader, records in ending.items()
    }


def differences(story: str, new_stage: Callable[[], AbstractContextManager[Stage]]) -> list[str]:
    """Play a story. Each reader must end with the recorded records, and get no error that is not recorded.

    After a timeout, a client may forget a seek or lose its membership. So the story is played again if only such
    readers differ.
    """
    on_kafka = recorded()[story]
    for _ in range(TRIES):
        with new_stage() as stage:
            ending = STORIES[story](stage)
        found = rows(ending)
        assert found.keys() == on_kafka.keys()
        differing = [each for each in ending if not _agrees(found[each.group], on_kafka[each.group])]
        if not (differing and all(TIMEOUT in each.errors for each in differing)):
            break
    return [f"{each.group}: {ending[each]} {each.errors}; recorded: {on_kafka[each.group]}" for each in differing]


def _agrees(found: Row, on_kafka: Row) -> bool:
    return found["records"] == on_kafka["records"] and set(found["errors"]) <= set(on_kafka["errors"])


def recorded() -> dict[str, dict[str, Row]]:
    """The rows by story and group."""
    return json.loads(ON_APACHE_KAFKA.read_text(encoding="utf-8"))


@contextlib.contextmanager
def apache_kafka() -> Iterator[Stage]:
    quick_start = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
    with tempfile.TemporaryDirectory() as directory:
        kafka = ApacheKafka(Path(directory), brokers=len(NODES), more=SETTINGS, java_options=quick_start)
        with kafka.running(stops_cleanly=False), contextlib.closing(Stage(kafka.bootstrap, kafka.kill)) as stage:
            yield stage


def main() -> None:
    sections = []
    with apache_kafka() as stage:
        for name, story in STORIES.items():
            lines = [f"    {json.dumps(group)}: {json.dumps(row)}" for group, row in rows(story(stage)).items()]
            sections.append(f'  "{name}": {{\n' + ",\n".join(lines) + "\n  }")
            print(sections[-1], flush=True)
    ON_APACHE_KAFKA.write_text("{\n" + ",\n".join(sections) + "\n}\n", encoding="utf-8")


if __name__ == "__main__":
    main()
