"""The locks agree with pyproject.toml, and hold nothing but exact versions. No test here needs a registry."""

from __future__ import annotations

import json
import re

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tools.lock import LOCK, ROOT, header, read_project, requirement_sets


def lines(path):
    return [line for line in path.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]


def test_the_lock_was_made_from_these_requirements():
    assert LOCK.read_text(encoding="utf-8").startswith(header(read_project())), "run: make lock"


def test_only_a_changed_requirement_outdates_the_lock():
    project = read_project()
    before = header(project)
    project["project"]["description"] = "another"
    project["project"]["dependencies"].reverse()
    assert header(project) == before
    project["project"]["optional-dependencies"]["otel"].pop()
    assert header(project) != before


def test_each_requirement_has_one_pin_that_satisfies_it():
    def applies(requirement):
        return requirement.marker is None or requirement.marker.evaluate()

    pins = [(Requirement(pin), sets.split()) for pin, sets in (line.split("  # ") for line in lines(LOCK))]
    for name, requirements in requirement_sets(read_project()).items():
        for wanted in filter(applies, map(Requirement, requirements)):
            package = canonicalize_name(wanted.name)
            fitting = [pin for pin, sets in pins if pin.name == package and name in sets and applies(pin)]
            assert len(fitting) == 1, f"{wanted} of {name}"
            [exact] = fitting[0].specifier
            assert exact.version in wanted.specifier, f"{wanted} of {name}"


@pytest.mark.parametrize("path", [LOCK, ROOT / "tools" / "conda.lock"], ids=lambda path: path.name)
def test_a_lock_has_exact_versions_and_no_address(path):
    assert not [line for line in lines(path) if not re.fullmatch(r"[a-z][\w-]*==[\w.]+( ; [^/#]+)?  #( [\w.]+)+", line)]


def test_the_packages_from_npm_have_exact_versions():
    package = json.loads((ROOT / "tests/conformance/clients/node/package.json").read_text(encoding="utf-8"))
    assert all(re.fullmatch(r"\d+\.\d+\.\d+", version) for version in package["dependencies"].values())
