"""A Sphinx extension that derives the site's navigation from the links that readers of the repository follow.

Each row of the table "Documentation" in the README is a section. Any other README lists the pages that it links to in
or below its own folder. Sphinx warns of a page that none of them lists, and that fails the build.
"""

from __future__ import annotations

import posixpath
import re
import shutil
from collections.abc import Iterable

from sphinx.application import Sphinx


def setup(app: Sphinx) -> None:
    app.connect("source-read", _add_navigation)
    app.connect("build-finished", _write_index)


def _add_navigation(app: Sphinx, page: str, source: list[str]) -> None:
    text = source[0]
    if page == app.config.root_doc:
        table = text.partition("\n## Documentation\n")[2]
        for section, links in re.findall(r"^\| (\w[^|]*) \| (\[.*) \|$", table, re.MULTILINE):
            source[0] += _tree(_linked_pages(links), f":caption: {section}")
    elif page.startswith(f"{app.config.root_doc}."):
        source[0] = f"---\norphan: true\n---\n{text}"  # a translation
    elif posixpath.basename(page) == "README":
        below = [each for each in _linked_pages(text) if not each.startswith("..")]
        source[0] += _tree(below) if below else ""


def _linked_pages(text: str) -> Iterable[str]:
    return dict.fromkeys(re.findall(r"\]\(([^):#]+)\.md[)#]", text))


def _tree(pages: Iterable[str], *options: str) -> str:
    return "\n".join(["", "```{toctree}", ":hidden:", *options, "", *pages, "```", ""])


def _write_index(app: Sphinx, failure: Exception | None) -> None:
    if failure is None:
        shutil.copyfile(app.outdir / f"{app.config.root_doc}.html", app.outdir / "index.html")
