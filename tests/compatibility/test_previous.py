"""Which tests of the previous release run on today's code, and how their failures are judged."""

import re

import pytest

from tests.compatibility.previous.excuses import Kind, complaints
from tests.compatibility.previous.selection import Selection, has_tests, usable_in
from tests.compatibility.previous.tree import CANDIDATES, candidates
from tests.support.paths import ROOT
from tests.support.release import PREVIOUS_RELEASE, HistoryMissingError, check_out

pytestmark = pytest.mark.core

IMPORTS = "import pytest\nfrom raftkafka.client import Admin, Inner\n"
PLAIN = "def test_plain(): Admin\n"


@pytest.fixture
def tree(tmp_path):
    lists = tmp_path / "tests/compatibility/lists"
    lists.mkdir(parents=True)
    (lists / "imports.txt").write_text("from raftkafka.client import Admin = works\n")
    (tmp_path / "pyproject.toml").write_text('[project.scripts]\nrk = "raftkafka.cli.main:run"\n')
    (tmp_path / "tests/test_other.py").write_text(f"{IMPORTS}def inner(): Inner\ndef outer(): Admin\n")
    (tmp_path / "tests/shared.py").write_text(f"{IMPORTS}def inner(): Inner\n")
    return tmp_path


def selected(tree, text):
    (file := tree / "tests/test_old.py").write_text(text)
    return Selection(tree, usable_in(tree)).text_of(file)


@pytest.mark.parametrize(
    ("text", "kept"),
    [
        ("def test_a(): Inner", "plain"),
        ("def test_a(): first()\ndef first(): second()\ndef second(): Inner", "plain"),
        ("@pytest.fixture\ndef inner(): Inner\ndef test_a(inner): pass", "plain"),
        ("def inner(): Inner\n@pytest.mark.usefixtures('inner')\ndef test_a(): pass", "plain"),
        ("CASES = [Inner]\n@pytest.mark.parametrize('case', CASES)\ndef test_a(case): pass", "plain"),
        ("def test_a():\n    from raftkafka.broker import turns", "plain"),
        ("def test_a(monkeypatch): monkeypatch.setattr('raftkafka.broker.turns.run', 0)", "plain"),
        ("import raftkafka.broker as inside\ndef test_a(): inside", "plain"),
        ("from tests.test_other import inner, outer\ndef test_a(): inner\ndef test_b(): outer", "plain b"),
        ("from raftkafka.model.errors import Gone\ndef test_a(): Gone", "plain"),
        ("@pytest.fixture(autouse=True)\ndef inner(): Inner", ""),
        ("pytestmark = pytest.mark.skipif(Inner)", ""),
        ("from tests.shared import inner\ndef test_a(): inner", "plain a"),
        ("import raftkafka.client\ndef test_a(): raftkafka", "plain a"),
        ("from raftkafka.cli.main import main\ndef test_a(): main", "plain a"),
        ("from raftkafka.model.errors import ErrorCode\ndef test_a(): ErrorCode", "plain a"),
        ("from raftkafka.client.losses import LOSSES_MAX\ndef test_a(): LOSSES_MAX", "plain a"),
    ],
)
def test_a_test_is_kept_unless_it_needs_an_internal_name(tree, text, kept):
    assert re.findall(r"def test_(\w+)", selected(tree, IMPORTS + PLAIN + text)) == kept.split()


def test_the_rest_of_a_file_keeps_its_lines_and_imports_nothing_internal(tree):
    text = f"from raftkafka.client import (\n    Admin,\n    Inner,\n)\n@mark\ndef test_a():\n    Inner\n{PLAIN}"
    assert selected(tree, text) == "from raftkafka.client import Admin" + "\n" * 7 + PLAIN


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


def test_every_area_of_a_checkout_has_tests_to_select(checkout):
    found = candidates(checkout)
    selection = Selection(checkout, usable_in(checkout))
    assert found.keys() == CANDIDATES.keys()
    assert [
        area for area, files in found.items() if not any(has_tests(selection.text_of(each)) for each in files)
    ] == []
