"""The code keeps the interfaces from which the previous release generates its help and its reference.

They need no frozen list: each release's own reader takes the facts from its code.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.compatibility import facts, shown
from tests.compatibility.readers import commands, http, metrics, package, settings
from tests.support.paths import ROOT
from tests.support.release import PREVIOUS_RELEASE, check_out

Reader = Callable[[], Iterator[tuple[str, str]]]

READERS = (
    commands.of_rk,
    commands.of_scripts,
    http.facts,
    settings.keys_of_brokers,
    settings.configs_of_topics,
    metrics.facts,
    package.facts,
)
PROMISED = {metrics.facts: shown.metrics, package.facts: shown.package}
"""The manual refers to `--help` and to the OpenAPI document for all their facts. Settings files are stored data."""
NO_OVERWRITE = "a redrive writes to a retry topic, so it cannot set a key back"
UNKNOWN_IS_NULL = (
    "GET /api/v1/groups answer.groups[].members",
    "GET /api/v1/groups/{group} answer.total_lag",
    "GET /api/v1/groups/{group}/lag answer.samples[].by_topic.*",
    "GET /api/v1/groups/{group}/lag answer.samples[].total_lag",
)
TAKES_MORE = (
    "GET /api/v1/groups query limit",
    "GET /api/v1/groups query search",
    "GET /api/v1/topics query search",
    "GET /api/v1/topics/{topic}/messages query from",
    "GET /api/v1/transactions query limit",
    "GET /api/v1/transactions query search",
    "POST /api/v1/reassignments/plan takes.topics",
    "POST /api/v1/reassignments/plan takes.topics[]",
    "POST /api/v1/groups/{group}/reset takes.to",
    "POST /api/v1/groups/{group}/reset takes.topic",
)
NOW_WITH_RANGE = [
    f"POST /api/v1/groups/{{group}}/reset answer.offsets[].{each}" for each in ("after", "before", "partition", "topic")
]
CHANGED = {
    package.facts: {"python": "one current Python needs one build; the changelog has the step"},
    commands.of_rk: {
        "rk consume --isolation-level default": "it follows the output, so that no aborted record is printed unmarked",
        "rk group redrive --overwrite-newer": NO_OVERWRITE,
    },
    http.facts: {
        f"POST /api/v1/groups/{{group}}/redrive {each}": NO_OVERWRITE
        for each in ("takes.overwrite_newer", "takes.overwrite_newer default", "answer.unchecked", "answer.unchecked[]")
    }
    | dict.fromkeys(UNKNOWN_IS_NULL, "an unknown figure is null, where it was 0 or too low")
    | dict.fromkeys(TAKES_MORE, "it takes all that it took, and more")
    | dict.fromkeys(NOW_WITH_RANGE, "the same values, now with their range"),
}
"""Facts that have changed or gone since that release, each with its reason. Empty it when `PREVIOUS_RELEASE` changes."""

_PRINT_FACTS = """
import json, pathlib, raftkafka
from {module} import {function}
assert pathlib.Path(raftkafka.__file__).is_relative_to(pathlib.Path.cwd()), "another release is imported"
print(json.dumps(list({function}())))
"""


@pytest.fixture(scope="module")
def previous(tmp_path_factory: pytest.TempPathFactory) -> Path:
    check_out(PREVIOUS_RELEASE, tree := tmp_path_factory.mktemp("previous") / "tree")
    return tree


@pytest.mark.parametrize("read", READERS, ids=lambda read: f"{read.__module__.rpartition('.')[2]}.{read.__name__}")
def test_no_fact_has_changed_or_gone_without_a_reason(previous: Path, read: Reader) -> None:
    program = _PRINT_FACTS.format(module=read.__module__, function=read.__name__)
    old = facts.collected(json.loads(subprocess.check_output([sys.executable, "-c", program], cwd=previous)))
    if read in PROMISED:
        old = {name: old[name] for name in PROMISED[read](old, previous)}
    assert old

    found = facts.difference(old, facts.collected(read()))
    assert found.broken == CHANGED.get(read, {}).keys(), found


@pytest.mark.parametrize("read", PROMISED, ids=lambda read: read.__module__.rpartition(".")[2])
def test_the_docs_still_show_what_they_have_promised(previous: Path, read: Reader) -> None:
    """These facts have no list, so the next release would be free to drop one that today's docs omit."""
    present = facts.collected(read())
    assert PROMISED[read](present, previous) - PROMISED[read](present, ROOT) == set()
