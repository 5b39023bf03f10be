"""What every test shares: Hypothesis without deadlines, the seed that replays a run, and which tests may be skipped."""

from __future__ import annotations

import gc
import os
from collections import Counter
from typing import Final

import pytest
from hypothesis import HealthCheck, settings

from tests.example_counts import examples

pytest_plugins = ["tests.levels"]

# Deadlines measure the machine, not the code; a failure prints the blob that replays it.
settings.register_profile(
    "raftkafka",
    max_examples=examples(100),
    deadline=None,
    print_blob=True,
    derandomize=False,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("raftkafka")

NOT_TO_BE_INSTALLED: Final = (
    "no network namespaces can be made here",
    "no file system can be mounted on a loop device here",
    "this kernel cannot shut a file system down",
    "this systemd-analyze cannot rate unit files",
    "needs a Python 3.11 outside of home directories",
    "from a registry, which does not answer",
    "does not start here",
    "has not built",
    "this version sends no signed tokens",
)
"""Parts of skip reasons that no package can fix: the cause is the container, kernel, distribution or an old client."""


NEEDLESS_SKIPS_EXIT: Final = 9
"""The exit code of a run with no failures but with avoidable skips. pytest uses 0 to 5."""


def pytest_collection_finish() -> None:
    """Thousands of test items live until the end, so the garbage collector need not rescan them."""
    gc.collect()
    gc.freeze()


def pytest_sessionfinish(session: pytest.Session) -> None:
    """If all packages are installed (`.ci/run` signals this), a skip for a missing package is a failure."""
    if os.environ.get("RAFTKAFKA_SKIPS") == "refused" and _needless(_skipped(session.config)):
        session.exitstatus = session.exitstatus or NEEDLESS_SKIPS_EXIT


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    seed = config.getoption("randomly_seed", default=None)
    if seed is not None and terminalreporter.stats.get("failed"):
        terminalreporter.write_line(f"replay this order with: python -m pytest -p no:xdist --randomly-seed={seed}")
    skipped = _skipped(config)
    if os.environ.get("RAFTKAFKA_SKIPS") == "refused":
        for reason in _needless(skipped):
            terminalreporter.write_line(f"skipped without need, which fails this run: {reason}", red=True)


def _skipped(config: pytest.Config) -> Counter[str]:
    """The number of skipped tests per reason, across all workers."""
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    reports = reporter.stats.get("skipped", []) if reporter else []
    return Counter(each.longrepr[2].removeprefix("Skipped: ") for each in reports if isinstance(each.longrepr, tuple))


def _needless(skipped: Counter[str]) -> list[str]:
    return [reason for reason in skipped if not any(part in reason for part in NOT_TO_BE_INSTALLED)]
