"""A Sphinx extension that makes a search for a setting or a metric lead to its row in the reference.

The full-text search splits `log.flush.policy` into three common words, and finds only whole pages.
"""

from __future__ import annotations

from typing import Final

from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx

_PAGES: Final = ("docs/reference/configuration", "docs/reference/metrics")


def setup(app: Sphinx) -> None:
    app.connect("doctree-read", _index_rows)


def _index_rows(app: Sphinx, page: nodes.document) -> None:
    if app.env.docname not in _PAGES:
        return
    rows: dict[str, nodes.row] = {}
    for row in page.findall(nodes.row):
        for literal in row[0].findall(nodes.literal):
            rows.setdefault(literal.astext(), row)
    for name, row in rows.items():
        if not row["ids"]:
            row["ids"].append(f"row-{nodes.make_id(name)}")
        page.append(addnodes.index(entries=[("single", name, row["ids"][0], "main", None)]))
