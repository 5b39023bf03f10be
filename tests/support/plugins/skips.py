"""A pytest plugin: with RAFTKAFKA_SKIPS=refused, a test or file skipped for a missing program fails the run."""

from __future__ import annotations

import os
from typing import Final

import pytest

EXCUSED: Final = (
    "no network namespaces can be made here",
    "no file system can be mounted on a loop device here",
    "this kernel cannot shut a file system down",
    "this machine has no IPv6",
    "this version sends no signed tokens",
    "this Python needs no help",
    "this run is uncompiled",
    "these interpreters unfreeze all objects at once",
)
"""Parts of skip reasons that no installation can fix: the kernel forbids the test, or it is about another version."""

REFUSED_SKIPS_EXIT: Final = 9
"""The exit code of a run with no failures but with refused skips. pytest uses 0 to 5."""


def is_refused(reason: str) -> bool:
    return os.environ.get("RAFTKAFKA_SKIPS") == "refused" and not any(part in reason for part in EXCUSED)


def pytest_sessionfinish(session: pytest.Session) -> None:
    if _refused(session.config) and session.exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        session.exitstatus = REFUSED_SKIPS_EXIT


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    for reason in _refused(config):
        terminalreporter.write_line(f"skipped without need, which fails this run: {reason}", red=True)


def _refused(config: pytest.Config) -> list[str]:
    """The reasons of the refused skips, across all workers."""
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    if reporter is None:
        return []
    reasons = {each.longrepr[2].removeprefix("Skipped: ") for each in reporter.stats.get("skipped", [])}
    return sorted(filter(is_refused, reasons))
