"""What every test shares: the plugins of this suite, and hooks that save processor time."""

from __future__ import annotations

import fcntl
import gc
import os
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

# pytest explains a failed assertion only in test files and conftest.py, unless it is told of other modules. The
# simulator's and the fuzzers' modules are left out, because their assertions run millions of times.
pytest.register_assert_rewrite(
    *(f"tests.{each}" for each in ("compatibility", "conformance", "deployment", "integration", "manual", "unit"))
)

pytest_plugins = [
    "tests.support.plugins.hangs",
    "tests.support.plugins.home",
    "tests.support.plugins.levels",
    "tests.support.plugins.seeds",
    "tests.support.plugins.skips",
]


def pytest_configure(config: pytest.Config) -> None:
    """`gc.freeze` below hides the dict that holds Hypothesis's own generator, so Hypothesis takes it for garbage."""
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed an object")


def pytest_report_header() -> str:
    from raftkafka.model.compiled import loader, status

    return f"raftkafka runs {status.summary(loader.obstacle())}"


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Modules and test items live until the end, so scanning them again and again would free nothing."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector):
    """Workers take turns at each file, so that one compiles it and the others read the cached bytecode."""
    with ExitStack() as turn:
        if hasattr(collector.config, "workerinput"):
            with suppress(OSError):  # some file systems have no locks
                descriptor = os.open(collector.path, os.O_RDONLY)
                turn.callback(os.close, descriptor)
                fcntl.flock(descriptor, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the files that use shared clusters last. Their nodes run until the end, and idle nodes use processor time.

    Other tests of real processes come first. They take seconds each, so at the end the other workers would wait.
    """
    sharing = {item.path for item in items if "shared_clusters" in item.fixturenames}
    real_processes = Path(__file__).with_name("integration")
    items.sort(key=lambda item: (item.path in sharing, not item.path.is_relative_to(real_processes)))
