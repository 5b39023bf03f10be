"""The generated reference of the Python API."""

import pytest

from tests.support.paths import ROOT
from tools.pages.python_api import page


@pytest.mark.long
def test_the_page_is_current():
    committed = (ROOT / "docs/reference/python-api.md").read_text(encoding="utf-8")
    assert committed == page(), "run: python -m tools.pages.python_api > docs/reference/python-api.md"
