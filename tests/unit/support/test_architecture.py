"""The rules of tests/README.md: the folders, and what each may import."""

import ast
import re
from functools import cache

import pytest

from tests.support.paths import ROOT

_LIBRARIES = {"support", "simulation", "benchmarks", "tools"}
MAY_IMPORT = {
    "support": set(),
    "benchmarks": {"support"},
    "tools": set(),
    "simulation": {"support"},
    "fuzz": {"support", "simulation"},
    "unit": _LIBRARIES | {"fuzz"},
    "integration": _LIBRARIES,
    "conformance": _LIBRARIES,
    "compatibility": _LIBRARIES,
    "deployment": _LIBRARIES,
    "manual": _LIBRARIES,
}
"""What the modules of each folder may import besides their own folder. The order has no cycle."""

_IMPORT = re.compile(r"^[ \t]*((?:from|import) (?:tests|benchmarks|tools)\b(?:[^(\n]*\([^)]*\)|.*))", re.MULTILINE)
"""Parsing whole files would take seconds. This also finds imports in functions, and in the text of a child's program."""
_RELATIVE_IMPORT = re.compile(r"^[ \t]*from \.", re.MULTILINE)


@cache
def sources():
    paths = [path for tree in ("tests", "benchmarks", "tools") for path in (ROOT / tree).rglob("*.py")]
    return {path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8") for path in sorted(paths)}


def imported_by(text):
    """Each name counts as a module, because `from a import b` does not tell."""
    for statement in _IMPORT.findall(text):
        [node] = ast.parse(statement).body
        prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
        yield from (f"{prefix}{each.name}".split(".") for each in node.names)


def folder_of(parts):
    return parts[1] if parts[0] == "tests" else parts[0]


def faults_in(path, text):
    own = folder_of(path.split("/"))
    if _RELATIVE_IMPORT.search(text):
        yield f"{path} has a relative import"
        return
    for parts in imported_by(text):
        name, folder = ".".join(parts), folder_of(parts)
        if any(map(_is_test, parts)):
            yield f"{path} imports {name}: move it to a plain module beside its users"
        elif folder != own and folder not in MAY_IMPORT[own]:
            yield f"{path} imports {name}: move what {own}/ and {folder}/ share to tests/support/"


def _is_test(module):
    return module == "conftest" or module.startswith("test_")


def folders_in(path):
    return {each.name for each in path.iterdir() if any(each.rglob("*.py"))}


def test_modules_import_only_what_their_folder_may():
    modules = {path: text for path, text in sources().items() if path != "tests/conftest.py"}
    assert len(modules) > 1000
    faults = [fault for path, text in modules.items() for fault in faults_in(path, text)]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("tests/unit/test_a.py", "from tests.unit.test_b import helper"),
        ("tests/unit/test_a.py", "from tests.unit import (\n    fakes,\n    test_b,\n)"),
        ("tests/unit/test_a.py", "def late():\n    import tests.unit.storage.conftest"),
        ("tests/unit/test_a.py", "from .test_b import helper"),
        ("tests/unit/test_a.py", "from tests.integration.rights import scene"),
        ("tests/support/a.py", "from tests.simulation.world import World"),
        ("tests/support/a.py", "from benchmarks import table"),
        ("benchmarks/a.py", "from tests import conformance"),
    ],
)
def test_a_forbidden_import_is_found(path, text):
    assert len(list(faults_in(path, text))) == 1


@pytest.mark.parametrize(
    ("second_way", "places"),
    [
        pytest.param(r"def (eventually|wait_until)\(", {"tests/support/waiting.py"}, id="wait"),
        pytest.param(
            r'"-m", "raftkafka\.cli\.main"',
            # The others are programs of users, which have no support/.
            {
                "tests/support/rk.py",
                "tests/integration/testing/test_testing_plugin.py",
                "tests/manual/examples/django/test_receipts.py",
                "tests/manual/examples/shop/test_workers.py",
            },
            id="rk",
        ),
        pytest.param(
            r"(?s)from tests\.support\.(clusters|apache_kafka) .*class \w+\((Cluster|ApacheKafka)\)",
            set(),
            id="subclass",
        ),
    ],
)
def test_the_library_has_no_second_way(second_way, places):
    assert {path for path, text in sources().items() if re.search(second_way, text)} == places


def test_the_readme_names_every_folder():
    readme = (ROOT / "tests" / "README.md").read_text(encoding="utf-8")
    folders = folders_in(ROOT / "tests")
    assert folders == set(MAY_IMPORT) - {"benchmarks", "tools"}
    features = folders_in(ROOT / "tests" / "integration")
    assert not [name for name in folders | features if f"`{name}/`" not in readme]


def test_no_test_file_lies_outside_the_folders():
    loose = [
        path for each in ("", "integration", "deployment", "manual") for path in (ROOT / "tests" / each).glob("test_*")
    ]
    assert not [*loose, *(ROOT / "tests" / "support").rglob("test_*.py")]
