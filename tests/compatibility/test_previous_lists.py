"""Today's lists keep every line that the previous release has promised. `test_lists.py` holds the code to them."""

import pytest

from tests.compatibility import facts, shown
from tests.compatibility.lists import LISTS
from tests.support.paths import ROOT
from tests.support.release import PREVIOUS_RELEASE, check_out

pytestmark = pytest.mark.long

LATENCY = "rk bench latency logs --records 20 --rate 1000 --json"
LATENCY_FIELDS = [f"document.{each}" for each in ("max_ms", "p50_ms", "p95_ms", "p999_ms", "p99_ms", "records")]
RENAMED_PARAMETERS = [
    "task(function)",
    "Task.__call__",
    *[f"Task.{call}({each})" for call in ("__call__", "enqueue", "aenqueue") for each in ("*args", "**kwargs")],
]
EDITED = {
    **{
        f"{LATENCY}: {each}": "it runs on another topic, because one with other records is refused"
        for each in ("document", "exit code", *LATENCY_FIELDS)
    },
    **dict.fromkeys(("InvalidSchemaError.code", "RegistryError.code"), "the docs show `code` only for other errors"),
    "Admin.redrive_dead_letters(overwrite_newer)": "a redrive writes to a retry topic, so it cannot set a key back",
    **dict.fromkeys(RENAMED_PARAMETERS, "its type parameters have other names, which no program can use"),
    "Admin.delete_topics(names)": "it also takes described topics",
    "Consumer.__anext__": "its annotation names the coroutine, because it notes its caller before that runs",
}
"""Facts that were edited by hand since that release, such as a wider type, each with its reason."""


def test_no_line_has_changed_or_gone_without_a_reason(tmp_path):
    check_out(PREVIOUS_RELEASE, tree := tmp_path / "tree")
    broken = set()
    for each in LISTS:
        listed = facts.read(tree / each.path.relative_to(ROOT))
        # Only the lists of 0.6.0 have names that no docs showed. A later name stays promised if its page gets shorter.
        names = listed if (tree / shown.API_PAGE).exists() else each.promised(listed, tree)
        promised = {name: listed[name] for name in names}
        assert promised, f"the previous release has no list {each.name}"
        broken |= facts.difference(promised, facts.read(each.path)).broken
    assert broken == set(EDITED)
