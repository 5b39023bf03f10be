"""A Sphinx extension that derives the site's navigation from the links that readers of the repository follow.

Each heading of the index, docs/README.md, is a section, and the first link of each item below it is a page. Any other
README lists the pages that it links to in or below its own folder. Sphinx warns of a page that none of them lists, and
that fails the build.
"""

from __future__ import annotations

import posixpath
import re
import shutil
from collections.abc import Iterable, Iterator
from typing import Final

from sphinx.application import Sphinx

_INDEX: Final = "docs/README"


def setup(app: Sphinx) -> None:
    app.connect("source-read", _add_navigation)
    app.connect("build-finished", _write_index)


def _add_navigation(app: Sphinx, page: str, source: list[str]) -> None:
    text = source[0]
    if page == app.config.root_doc:
        source[0] += _tree([_INDEX])
        for caption, pages in _sections((app.srcdir / f"{_INDEX}.md").read_text(encoding="utf-8")):
            source[0] += _tree(pages, f":caption: {caption}")
    elif page.startswith(f"{app.config.root_doc}."):
        source[0] = f"---\norphan: true\n---\n{text}"  # a translation
    elif posixpath.basename(page) == "README" and page != _INDEX:
        below = [each for each in _linked_pages(text) if not each.startswith("..")]
        source[0] += _tree(below) if below else ""


def _sections(index: str) -> Iterator[tuple[str, list[str]]]:
    """Each heading of the index, and its pages as paths from the root."""
    for section in index.split("\n## ")[1:]:
        caption, _, items = section.partition("\n")
        links = re.findall(r"^- \[[^\]]+\]\(([^)#]+)\.md\)", items, re.MULTILINE)
        yield caption, [posixpath.normpath(posixpath.join(posixpath.dirname(_INDEX), link)) for link in links]


def _linked_pages(text: str) -> Iterable[str]:
    return dict.fromkeys(re.findall(r"\]\(([^):#]+)\.md[)#]", text))


def _tree(pages: Iterable[str], *options: str) -> str:
    return "\n".join(["", "```{toctree}", ":hidden:", *options, "", *pages, "```", ""])


def _write_index(app: Sphinx, failure: Exception | None) -> None:
    if failure is None:
        shutil.copyfile(app.outdir / f"{app.config.root_doc}.html", app.outdir / "index.html")
