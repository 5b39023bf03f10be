"""The benchmark of the console reaches every page, and its verdict can be negative."""

from __future__ import annotations

import pytest

from tests.support.console.browser import why_not

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]


@pytest.mark.timeout(200)
async def test_each_page_and_search_is_timed():
    from benchmarks.console import FIRST_PAGES, Size, is_met, measure

    seconds = await measure(Size().times(0.01), 1)
    assert seconds.keys() > FIRST_PAGES.keys()
    assert all(each > 0 for each in seconds.values())
    assert [is_met("groups", *each) for each in ((0.2, 0.9), (0.2, 1.1), (0.05, 0.5))] == [True, False, False]
