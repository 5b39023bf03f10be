"""A pytest plugin that records which tests fail. It runs among the old tests, so it imports none of today's."""

import gc
import json
import sys
from pathlib import Path

import pytest

import raftkafka

_has_failed: dict[str, bool] = {}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--outcomes", type=Path, help="the JSON file to write")


def pytest_runtest_setup() -> None:
    """A failed test may leave futures whose errors asyncio would log during a later test."""
    if any(_has_failed.values()):
        for name in ("last_type", "last_value", "last_traceback", "last_exc"):
            vars(sys).pop(name, None)
        gc.collect()


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if report.failed:
        _record(report)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    _record(report)


def _record(report: pytest.CollectReport | pytest.TestReport) -> None:
    _has_failed[report.nodeid] = report.failed or _has_failed.get(report.nodeid, False)
    if report.failed:
        # An interrupted part then still says what has failed.
        print(f"\nFAILED {report.nodeid}", report.longreprtext, sep="\n", flush=True)


def pytest_sessionfinish(session: pytest.Session) -> None:
    found = {"version": raftkafka.__version__, "has_failed": _has_failed}
    session.config.getoption("outcomes").write_text(json.dumps(found), encoding="utf-8")
