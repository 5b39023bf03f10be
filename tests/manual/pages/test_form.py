"""The pages stay short, and a reader sees every word that the search finds."""

from __future__ import annotations

import re
from typing import Final

import pytest

from tests.manual.pages.tree import files
from tests.support.paths import ROOT

GUIDE_WORDS_MAX: Final = 2_000

pytestmark = pytest.mark.core


def test_no_guide_is_too_long():
    guides = [*ROOT.glob("docs/guides/*.md"), *ROOT.glob("docs/operations/*.md")]
    assert guides
    words = {str(page.relative_to(ROOT)): len(page.read_text(encoding="utf-8").split()) for page in guides}
    assert not {name: count for name, count in words.items() if count > GUIDE_WORDS_MAX}


def test_no_page_hides_keywords():
    hidden = re.compile(r"<!--\s*(search|keywords?|tags)\b", re.IGNORECASE)
    assert not [
        str(page.relative_to(ROOT)) for page in files("*.md") if hidden.search(page.read_text(encoding="utf-8"))
    ]
