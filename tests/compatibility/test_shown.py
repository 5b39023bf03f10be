"""Which facts count as shown by the user docs."""

import pytest

from tests.compatibility import facts, shown

pytestmark = pytest.mark.core

PAGE = """
`Copier` has `copy`, which takes `speed`, and is in no hurry. `help(Mover)` lists all methods.
`raftkafka.files.read(path)` raises `CopyError`.
`COPY_TO` names the target, `TAPE_*` the tape, and `copy_seconds_bucket{le="0.25"}` counts the quick copies.

```python
from raftkafka.client import Copier
print(Copier().copy(to).size)
```
"""
SHOWN = {
    "Copier": "class",
    "Copier.__enter__": "method",
    "Copier.copy": "method -> Report",
    "Copier.copy(target)": "required by name: Target",
    "Copier.copy(times)": "argument 1: int, default 1",
    "Copier.copy(speed)": "by name: Speed, default Speed.LOW",
    "CopyError is a Exception": "yes",
    "Mover.move": "method",
    "Mover.move(gently)": "by name: bool, default True",
    "Report.size": "field: int",
    "Speed.LOW": "0",
    "Target": "class",
    "Target(host)": "required by name: str",
    "Target.open": "required method",
}
NOT_SHOWN = {
    "Copier.copy(clock)": "by name: Clock, default None",
    "Copier.hurry": "method -> Lane",
    "Copier.hurry(speed)": "required argument 1: int",
    "CopyError is a InnerError": "yes",
    "Clock": "class",
    "Lane.width": "field: int",
    "Report": "class",
    "Report(size)": "required by name: int",
    "Report.lanes": "field: int",
}
API_PAGE = """
### Tape

```text
from raftkafka.tapes import Tape

Tape(*, width: int)
.lanes: int
```

`hurry` and `clock` are mere words here.

#### Tape.wind

```text
async def wind(
    turns: int,
) -> Lane
```
"""
LISTED = {
    "Tape": "class",
    "Tape(width)": "required by name: int",
    "Tape.lanes": "field: int",
    "Tape.width": "field: int",
    "Tape.wind": "async method -> Lane",
    "Tape.wind(turns)": "required argument 1: int",
}
NOT_LISTED = {
    "Lane": "class",
    "Tape(clock)": "by name: Clock, default None",
    "Tape.hurry": "method",
    "Tape.wind(width)": "by name: int, default 1",
}


@pytest.fixture
def checkout(tmp_path):
    for folder in ("docs/guides", "docs/internals", "tests/compatibility/lists"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "docs/guides/copying.md").write_text(PAGE)
    (tmp_path / "docs/internals/lanes.md").write_text("`raftkafka.client.lanes` has `Lane` and `Copier.hurry`.")
    facts.write(tmp_path / "tests/compatibility/lists/programs.txt", "Made up", SHOWN | NOT_SHOWN)
    return tmp_path


def test_a_signature_counts_if_a_program_that_follows_the_docs_depends_on_it(checkout):
    assert shown.signatures(SHOWN | NOT_SHOWN, checkout) == set(SHOWN)


def test_the_generated_page_shows_a_name_only_for_the_class_that_it_stands_under(checkout):
    (checkout / "docs/reference").mkdir()
    (checkout / shown.API_PAGE).write_text(API_PAGE)
    assert shown.signatures(SHOWN | NOT_SHOWN | LISTED | NOT_LISTED, checkout) == set(SHOWN | LISTED)
    statements = dict.fromkeys(("from raftkafka.tapes import Tape", "from raftkafka.tapes import Lane"), "works")
    assert shown.imports(statements, checkout) == {"from raftkafka.tapes import Tape"}


@pytest.mark.parametrize(
    ("statement", "is_shown"),
    [
        ("from raftkafka.client import Copier", True),
        ("from raftkafka.client import Target", True),
        ("from raftkafka.files import read", True),
        ("from raftkafka.client import Lane", False),
        ("from raftkafka.client import Report", False),
        ("from raftkafka.client.lanes import Copier", False),
        ("from raftkafka.files import Copier", False),
    ],
)
def test_an_import_counts_if_the_docs_show_its_module_and_its_name(checkout, statement, is_shown):
    assert bool(shown.imports({statement: "works"}, checkout)) is is_shown


@pytest.mark.parametrize(
    ("select", "name", "value", "is_shown"),
    [
        (shown.metrics, "lanes_total", "counter", True),
        (shown.metrics, "copy_seconds up to 0.25", "bucket", True),
        (shown.metrics, "copy_seconds up to 0.5", "bucket", False),
        (shown.package, "script hurry", "installed", True),
        (shown.package, "variable COPY_TO", "read", True),
        (shown.package, "variable TAPE_WIDTH", "read", True),
        (shown.package, "variable HOME", "read", False),
    ],
)
def test_a_bucket_or_a_variable_counts_if_the_docs_name_it(checkout, select, name, value, is_shown):
    assert bool(select({name: value}, checkout)) is is_shown
