"""A Sphinx extension that writes the text of every section for `search.js`, which ranks them in the browser.

Sphinx's own search finds only whole pages that have every word of the query, so a question in a user's words finds
nothing or the longest page. It also splits `log.flush.policy` into three common words.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final, TypedDict

from docutils import nodes
from sphinx.application import Sphinx

_PAGES_OF_NAMES: Final = ("docs/reference/configuration", "docs/reference/metrics")
"""Each row of their tables counts as a section, so that a setting or a metric leads to its row."""
_WEIGHTS: Final = {
    r"ARCHITECTURE|CHANGELOG|CONTRIBUTING|benchmarks/|tests/|docs/(design/|internals/|reference/protocol)": 0.1,
    r"docs/README|docs/operations/speed": 0.65,  # they mention most subjects, but explain few
    r"docs/guides/(capture|frameworks|kafka-settings)": 0.8,  # for fewer readers
    r"docs/guides/concepts": 1.2,  # most questions are answered here, or on the pages of the next two lines
    r"docs/guides/(consumers|producers)": 1.1,
    r"docs/operations/(balancing|durability|health|links|platforms|security|sizing|tls)": 1.1,
    r"docs/guides/": 1.0,
    r"docs/operations/|ops/README": 0.9,
    r"": 0.55,
}
"""The first pattern that matches the start of a page's path gives a factor of its scores."""


class Section(TypedDict):
    page: str
    title: str
    weight: float
    anchor: str
    heading: str
    text: str


def setup(app: Sphinx) -> None:
    sections: list[Section] = []
    app.connect("doctree-resolved", lambda app, page, name: sections.extend(_sections(app, page, name)))
    app.connect("build-finished", lambda app, error: _write(Path(app.outdir), sections))


def _sections(app: Sphinx, page: nodes.document, name: str) -> Iterator[Section]:
    address, title = app.builder.get_target_uri(name), app.env.titles[name].astext()
    weight = next(factor for pattern, factor in _WEIGHTS.items() if re.match(pattern, name))
    rows = _name_rows(page) if name in _PAGES_OF_NAMES else []
    for part in [*page.findall(nodes.section), *rows]:
        heading, text = part[0].astext(), " ".join(_own_text(each) for each in part.children[1:])
        yield Section(
            page=address,
            title=title,
            weight=weight,
            anchor=part["ids"][0],
            heading=heading,
            text=" ".join(text.split()),
        )


def _name_rows(page: nodes.document) -> list[nodes.row]:
    """Give an anchor to the first row of each name, and return those rows."""
    rows: dict[str, nodes.row] = {}
    for row in page.findall(nodes.row):
        for literal in row[0].findall(nodes.literal):
            rows.setdefault(literal.astext(), row)
    named = []
    for name, row in rows.items():
        if not row["ids"]:
            row["ids"].append(f"row-{nodes.make_id(name)}")
            named.append(row)
    return named


def _own_text(node: nodes.Node) -> str:
    """Without the parts that are found by themselves, and without HTML comments."""
    if isinstance(node, nodes.section | nodes.raw | nodes.comment) or (isinstance(node, nodes.row) and node["ids"]):
        return ""
    if isinstance(node, nodes.Text | nodes.TextElement):
        return node.astext()
    return " ".join(map(_own_text, node.children))


def _write(site: Path, sections: list[Section]) -> None:
    """As a script, because a page that is opened from a file may not fetch JSON."""
    (site / "_static").mkdir(parents=True, exist_ok=True)
    (site / "_static/sections.js").write_text(f"globalThis.SECTIONS = {json.dumps(sections)};\n", encoding="utf-8")
