"""The chart against a real API server and its controllers, with pods that run from the image."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

from tests.deployment.chart.control_plane import TOOLS
from tests.deployment.containers.image import missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.timeout(1500)


@pytest.mark.long
def test_the_api_server_accepts_the_chart_and_its_pods_serve_a_client():
    tell("validation", "installation")


@pytest.mark.parametrize("story", ["lifecycle", "without-hooks", "without-pod-0", "voters", "secure", "manual"])
def test_story(story):
    tell(story)


@pytest.mark.parametrize("story", ["pod-down", "by-hand", "cached-names"])
def test_trouble(story):
    tell(story)


def tell(*stories):
    if reason := missing() or next((f"{each} is not installed" for each in TOOLS if not shutil.which(each)), None):
        pytest.skip(reason)
    if subprocess.run(["unshare", "--net", "--pid", "--fork", "true"], check=False).returncode:
        pytest.skip("no network namespaces can be made here")
    command = [sys.executable, "-m", "tests.deployment.chart", *stories]
    assert subprocess.run(command, cwd=ROOT, check=False).returncode == 0
