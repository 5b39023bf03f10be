"""The index of the design pages and the table of dependencies are complete."""

from __future__ import annotations

import re

from packaging.requirements import Requirement

from tools.lock import ROOT, read_project

DESIGN = ROOT / "docs" / "design"


def test_the_index_lists_every_page_with_its_title():
    pages = [page for page in DESIGN.glob("*.md") if page.name != "README.md"]
    expected = [(page.read_text(encoding="utf-8").splitlines()[0].removeprefix("# "), page.name) for page in pages]
    listed = re.findall(r"^- \[(.+?)\]\((.+?)\)$", (DESIGN / "README.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert listed
    assert sorted(listed) == sorted(expected)


def test_every_dependency_is_justified():
    page = (DESIGN / "tooling.md").read_text(encoding="utf-8")
    section = page.partition("\n## Dependencies\n")[2].partition("\n## ")[0]
    listed = {name for cell in re.findall(r"^\| (.+?) \|", section, re.MULTILINE)[1:] for name in cell.split(", ")}
    assert listed == {Requirement(each).name for each in read_project()["project"]["dependencies"]}
