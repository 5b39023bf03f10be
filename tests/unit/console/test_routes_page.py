"""The page of routes matches the route table."""

from __future__ import annotations

import re

from raftkafka.console.api.table import ROUTES
from tests.support.paths import ROOT
from tools.pages.http_routes import page

PAGE = ROOT / "docs" / "reference" / "http-routes.md"


def test_the_page_is_current() -> None:
    assert PAGE.read_text(encoding="utf-8") == page(), (
        "run: python -m tools.pages.http_routes > docs/reference/http-routes.md"
    )


def test_every_route_has_one_section() -> None:
    headings = re.findall(r"^### ([A-Z]+) (/.*)$", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    assert sorted(headings) == sorted((route.method, route.path) for route in ROUTES)
