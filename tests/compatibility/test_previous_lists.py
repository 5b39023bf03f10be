"""Today's lists of interfaces keep every line of the previous release's. `test_lists.py` holds the code to them."""

import subprocess

import pytest

from tests.compatibility import facts
from tests.compatibility.lists import LISTS
from tests.support.paths import ROOT
from tests.support.release import PREVIOUS_RELEASE

pytestmark = pytest.mark.long

FOLDER = "tests/compatibility/lists"
LATENCY = "rk bench latency logs --records 20 --rate 1000 --json"
LATENCY_FIELDS = [f"document.{each}" for each in ("max_ms", "p50_ms", "p95_ms", "p999_ms", "p99_ms", "records")]
EDITED = {
    **{
        f"{LATENCY}: {each}": "it runs on another topic, because one with other records is refused"
        for each in ("document", "exit code", *LATENCY_FIELDS)
    },
    "Admin.delete_topics(names)": "it also takes described topics",
    "Consumer.__anext__": "its annotation names the coroutine, because it notes its caller before that runs",
    "rk consume --isolation-level default": "it follows the output, so that no aborted record is printed unmarked",
}
"""Facts that were edited by hand since that release, such as a wider type, each with its reason."""


def git(*arguments):
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)


def test_no_line_has_changed_or_gone_without_a_reason(tmp_path):
    listed = git("ls-tree", "--name-only", f"{PREVIOUS_RELEASE}:{FOLDER}").split()
    names = [name for name in listed if name.endswith(".txt")]
    today = {each.path.name: facts.read(each.path) for each in LISTS}
    assert names
    broken = set()
    for name in names:
        (tmp_path / name).write_text(git("show", f"{PREVIOUS_RELEASE}:{FOLDER}/{name}"), encoding="utf-8")
        found = facts.difference(facts.read(tmp_path / name), today[name])
        broken |= {*found.removed, *found.changed, *found.required}
    assert broken == set(EDITED)
