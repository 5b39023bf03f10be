"""Every place that states a release agrees with the package. docs/internals/releasing.md says how to change each.

tests/deployment/chart/test_sources.py checks the chart.
"""

from __future__ import annotations

import re

from raftkafka import __version__
from raftkafka.operations.kafka_scripts.feature_levels import RELEASES
from tests.support.paths import ROOT
from tests.support.release import FIRST_RELEASE, PREVIOUS_RELEASE

VERSION = r"\d+\.\d+\.\d+"


def found(pattern, name):
    return re.findall(pattern, (ROOT / name).read_text(encoding="utf-8"), re.MULTILINE)


def table_of_releases():
    return found(rf"^\| ({VERSION}) \| `?([\w ]+)`? \| (\d+) \|$", "docs/operations/compatibility.md")


def test_the_changelog_has_this_release_and_its_upgrade_steps():
    """The table of releases leads to the changelogs of the earlier ones."""
    assert found(rf"^## ({VERSION})", "CHANGELOG.md") == [__version__]
    assert found(r"^### Upgrade steps$", "CHANGELOG.md")


def test_the_table_of_releases_has_the_levels_that_the_scripts_report():
    rows = table_of_releases()
    assert [(version, int(level)) for version, _, level in rows] == list(RELEASES.items())
    assert rows[-1][:2] == (__version__, "this release")


def test_every_earlier_release_has_frozen_data():
    frozen = {path.parent.name for path in ROOT.glob("tests/compatibility/frozen/*/stopped.tar.xz")}
    assert {commit for _, commit, _ in table_of_releases()[:-1]} <= frozen


def test_the_tests_know_the_first_and_the_previous_release():
    commits = [commit for _, commit, _ in table_of_releases()]
    assert FIRST_RELEASE.startswith(commits[0])
    assert PREVIOUS_RELEASE.startswith(commits[-2])
