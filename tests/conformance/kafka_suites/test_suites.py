"""Apache Kafka's own tests of its tools for configs and reassignments, and of quotas, run unchanged against real nodes."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import pytest

from tests.conformance.kafka_suites.harness import RUNNER, SUITE_JARS, Harness
from tests.conformance.kafka_suites.outcomes import OUTCOMES, Failure
from tests.support.apache_kafka import MISSING, compiled, run
from tests.support.nodes.fixtures import ClusterFactory

_MISSING: Final = MISSING or (None if SUITE_JARS.is_dir() else "needs Kafka's tests: make jars-suites-4.4")
pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(_MISSING is not None, reason=_MISSING or ""),
    pytest.mark.timeout(300),
]


@pytest.fixture(scope="session")
def classes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return compiled(RUNNER, tmp_path_factory.mktemp("runner"), more_jars=[SUITE_JARS])


@pytest.mark.parametrize("suite", OUTCOMES)
def test_every_test_of_a_suite_has_an_outcome(classes: Path, suite: str) -> None:
    assert sorted(run(RUNNER.stem, suite, classes=classes, more_jars=[SUITE_JARS]).split()) == sorted(OUTCOMES[suite])


@pytest.mark.parametrize(
    ("suite", "test", "known"),
    [
        pytest.param(suite, test, known, id=f"{suite.rpartition('.')[2]}.{test}")
        for suite, tests in OUTCOMES.items()
        for test, known in tests.items()
    ],
)
async def test_kafkas_test(
    new_cluster: ClusterFactory, classes: Path, tmp_path: Path, suite: str, test: str, known: Failure | None
) -> None:
    output = await Harness(new_cluster, classes, tmp_path).run(suite, test)
    if known is None:
        assert output is None, output
        return
    assert output is not None, "the test passes now: change its outcome"
    assert known.output in output, output
    pytest.xfail(known.reason)
