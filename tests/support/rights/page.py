"""Generates the table of requests in docs/reference/permissions.md from `api_table.py`, which tests hold against the code."""

from __future__ import annotations

import sys
from collections import defaultdict
from pathlib import Path
from typing import Final

from tests.support.rights import grants
from tests.support.rights.api_table import CASES
from tests.support.rights.needs import NODES_ONLY

BEGIN: Final = (
    "<!-- From here on the page is generated: python -m tests.support.rights.page docs/reference/permissions.md -->\n"
)


def renewed(page: str) -> str:
    """Return the page with the current table below the BEGIN line."""
    written, begin, _ = page.partition(BEGIN)
    assert begin, "the page lacks the line above its generated part"
    apis = defaultdict(list)
    for name in sorted(CASES.keys() - NODES_ONLY):
        cases = [[_worded(need) for need in case.needs()] for case in CASES[name]]
        needs = list(dict.fromkeys(need for case in cases for need in case))
        always = [need for need in needs if all(need in case for case in cases)]
        sometimes = [need for need in needs if need not in always]
        apis["; ".join(always), "; ".join(sometimes)].append(name)
    apis["only nodes", ""] = sorted(NODES_ONLY)
    rows = [f"| {', '.join(names)} | {always} | {sometimes} |\n" for (always, sometimes), names in apis.items()]
    return f"{written}{begin}\n| request | always needs | depending on its content |\n|---|---|---|\n{''.join(rows)}"


def _worded(need: str) -> str:
    return " or ".join(f"{right.operation} on {_resource(right)}" for right in grants.choices(need))


def _resource(right: grants.Right) -> str:
    kind = right.kind.lower().replace("_", " ")
    if right.name.startswith("_"):
        return f"the {kind} `{right.name}`"
    return f"{kind}s" if right.name == "*" else f"the {kind}"


if __name__ == "__main__":
    [path] = map(Path, sys.argv[1:])
    path.write_text(renewed(path.read_text(encoding="utf-8")), encoding="utf-8")
