"""Keeps tests and their child processes away from the developer's profiles, and from the clusters that these name."""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from raftkafka.operations.cluster_variables import VARIABLES

_OF_PACKAGE_CLIENTS: Final = ("go", "pip")
"""These programs find the addresses of their registries below XDG_CONFIG_HOME."""


def without_profiles(directory: Path) -> dict[str, str]:
    """Make `directory` a home for configuration, and return the variables to set. `rk` takes an empty one as unset."""
    real = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    directory.mkdir(exist_ok=True)
    for name in _OF_PACKAGE_CLIENTS:
        if (real / name).exists() and not (directory / name).exists():
            (directory / name).symlink_to(real / name)
    return {"XDG_CONFIG_HOME": str(directory), **{name: "" for name in VARIABLES if name in os.environ}}


def pytest_configure(config: pytest.Config) -> None:
    """Not a fixture, because fixtures of every scope run `rk deploy`, which writes a profile."""
    directory = tempfile.TemporaryDirectory(prefix="rk-config-")
    environment = pytest.MonkeyPatch()
    config.add_cleanup(directory.cleanup)
    config.add_cleanup(environment.undo)
    for name, value in without_profiles(Path(directory.name)).items():
        environment.setenv(name, value)


@pytest.fixture(autouse=True)
def _no_cluster_of_a_worker() -> Iterator[None]:
    """`rk worker` chooses the cluster of its whole process, which here is that of all tests."""
    before = {name: os.environ[name] for name in VARIABLES if name in os.environ}
    yield
    if (connection := sys.modules.get("raftkafka.tasks.connection")) is not None and connection._of_worker:
        connection.use_in_worker({})
        for name in VARIABLES:
            os.environ.pop(name, None)
        os.environ.update(before)
