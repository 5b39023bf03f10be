"""Which tests of the previous release run on today's code, and how their failures are judged."""

import ast

import pytest

from tests.compatibility.previous.excuses import Kind, complaints
from tests.compatibility.previous.tree import CANDIDATES, candidates, follow_moves
from tests.support.paths import ROOT
from tests.support.release import PREVIOUS_RELEASE, HistoryMissingError, check_out

pytestmark = pytest.mark.core


@pytest.mark.parametrize(
    ("excused", "unexcused", "needless"),
    [
        ([], ["a.py::t[1]", "b.py"], []),
        (["a.py::t[1]", "b.py", "later.py::t"], [], []),
        (["a.py::t", "b.py"], [], ["a.py::t"]),
        (["a.py", "b.py"], [], ["a.py"]),
        (["a.py::t[1]", "b.py", "a.py::gone", "gone.py"], [], ["a.py::gone", "gone.py"]),
    ],
)
def test_failures_and_excuses_must_match(excused, unexcused, needless):
    has_failed = {"a.py::t[1]": True, "a.py::t[2]": False, "b.py": True}
    excuses = dict.fromkeys(excused, (Kind.WORDING, "a reason"))
    assert list(complaints(has_failed, excuses, elsewhere={"later.py"})) == [
        *(f"fails without an excuse: {test}" for test in unexcused),
        *(f"is excused, but passes or does not exist: {key}" for key in needless),
    ]


@pytest.fixture(params=["today", "previous"])
def checkout(request, tmp_path):
    """Today's checkout will be the previous release one day, and the two may sort their tests differently."""
    if request.param == "today":
        return ROOT
    try:
        check_out(PREVIOUS_RELEASE, tmp_path / "tree")
    except HistoryMissingError as missing:
        pytest.skip(str(missing))
    return tmp_path / "tree"


def test_every_area_of_a_checkout_has_tests(checkout):
    assert {area for area, files in candidates(checkout).items() if files} == CANDIDATES.keys()


@pytest.mark.long
@pytest.mark.parametrize("checkout", ["previous"], indirect=True)
def test_the_old_scaffolding_finds_what_it_imports(checkout):
    """One missing name ends every old test, and only the release check runs those."""
    follow_moves(checkout)
    imports = {
        ast.unparse(node)
        for file in (checkout / "tests" / "support").rglob("*.py")
        for node in ast.walk(ast.parse(file.read_bytes()))
        if isinstance(node, ast.ImportFrom) and node.module.partition(".")[0] == "raftkafka"
    }
    assert len(imports) > 100
    for statement in sorted(imports):
        exec(statement, {})
