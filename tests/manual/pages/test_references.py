"""Links, anchors, paths and numbers of invariants in the pages refer to things that exist."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from tests.manual.pages.tree import files
from tests.support.paths import ROOT

README_LINKS_MAX: Final = 30


def prose(page: Path) -> str:
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL | re.MULTILINE)


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub derives from the headings."""
    headings = re.findall(r"^#+ (.+)$", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def test_relative_links_and_their_anchors_exist():
    broken = []
    for page in files("*.md"):
        for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", prose(page)):
            path, _, anchor = link.partition("#")
            target = page.parent / path if path else page
            if not target.exists() or (anchor and anchor not in anchors(target)):
                broken.append(f"{page.relative_to(ROOT)}: {link}")
    assert not broken, "\n".join(broken)


def test_source_files_that_pages_name_exist():
    """A page may give the end of a path, such as `metadata/apply.py`."""
    paths = [str(path) for pattern in ("*.py", "*.[ch]") for path in files(pattern)]
    named = {
        (name, str(page.relative_to(ROOT)))
        for page in files("*.md")
        if page.name != "client-suites.md"  # it names files of other projects
        for name in re.findall(r"`([\w/]+\.(?:py|c|h))[`:]", prose(page))
    }
    assert len(named) > 100
    missing = [f"{page}: {name}" for name, page in named if not any(path.endswith(f"/{name}") for path in paths)]
    assert not missing, "\n".join(sorted(missing))


def test_pages_that_messages_and_settings_files_name_exist():
    named = {
        (name, str(path.relative_to(ROOT)))
        for pattern in ("*.py", "*.js", "*.md", "*.sh", "*.y*ml", "*.txt", "*.properties", "Containerfile")
        for path in files(pattern)
        if not path.is_relative_to(ROOT / "tests")
        for name in re.findall(r"(?<![\w/])(?:docs|ops)/[\w/-]+\.md", path.read_text(encoding="utf-8"))
    }
    assert len(named) > 100
    missing = [f"{path}: {name}" for name, path in named if not (ROOT / name).exists()]
    assert not missing, "\n".join(sorted(missing))


def test_the_index_lists_every_page():
    docs = ROOT / "docs"
    pages = {str(page.relative_to(docs)) for page in docs.glob("*/**/*.md") if page.parent.name != "design"}
    assert "guides/tutorial.md" in pages
    assert not pages - set(re.findall(r"^- \[[^\]]+\]\(([^)#]+)\)", prose(docs / "README.md"), re.MULTILINE))


def test_both_readmes_have_the_same_few_links():
    english, korean = (re.findall(r"\]\(([^)]+)\)", prose(ROOT / name)) for name in ("README.md", "README.ko.md"))
    assert "docs/README.md" in english
    assert len(english) <= README_LINKS_MAX
    assert set(english) - {"README.ko.md"} == set(korean) - {"README.md"}


def test_every_cited_invariant_is_defined_once():
    defined = re.findall(r"^\| ([IT]\d+) \|", prose(ROOT / "docs" / "internals" / "invariants.md"), re.MULTILINE)
    assert len(defined) == len(set(defined))
    cited = {
        number: path
        for path in files("*.py") + files("*.md")
        for number in re.findall(r"""[ ("]([IT][1-9]\d?)\b""", path.read_text(encoding="utf-8"))
    }
    assert {"I1", "T12"} <= cited.keys()
    assert not {number: path for number, path in cited.items() if number not in defined}
