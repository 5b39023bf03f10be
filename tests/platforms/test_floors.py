"""`make test-floors` covers every requirement that users install. No test here needs a registry."""

import pytest
from packaging.version import Version

from tests.platforms.floors import BEYOND_CORE, ENVIRONMENTS, ROOT, TRACING, floors
from tools.lock import read_project


def test_each_requirement_of_users_is_tested_at_its_floor():
    project = read_project()
    of_users = {"runtime", *project["project"]["optional-dependencies"]} - {"test", "browser", "dev"}
    assert {name for each in ENVIRONMENTS for name in each.lowest} == of_users
    assert floors(project, of_users)["starlette"] <= Version("0.38.6"), "FastAPI 0.115.0 takes no later one"


def test_a_requirement_without_a_floor_is_refused():
    project = read_project()
    project["project"]["dependencies"].append("unbounded<2")
    with pytest.raises(ValueError, match="unbounded<2 needs exactly one"):
        floors(project, ["runtime"])


def test_the_selected_tests_exist():
    assert [each for each in (*BEYOND_CORE, *TRACING) if not (ROOT / each).exists()] == []
