"""The order and the pages of the API's lists."""

from __future__ import annotations

import pytest

from raftkafka.console.api.listing import ListQuery


@pytest.mark.parametrize(("descending", "order"), [(False, "cdab"), (True, "acdb")])
def test_an_unknown_figure_comes_last_and_ties_keep_their_order(descending, order):
    figures = {"a": 5, "b": None, "c": 0, "d": 0}
    assert "".join(ListQuery(descending=descending).ordered(figures, figures.get)) == order


def test_names_are_sorted_as_people_count():
    names = ["shop-10", "Shop-3", "shop-2", "shop-02", "a"]
    assert ListQuery().ordered(names, str) == ["a", "shop-02", "shop-2", "Shop-3", "shop-10"]


def test_a_search_ignores_case_and_pages_follow_each_other():
    assert ListQuery(search="SHOP").matches(None, "my-shop")
    assert not ListQuery(search="SHOP").matches(None, "orders")
    assert [ListQuery(offset=at, limit=2).page([1, 2, 3]) for at in (0, 2, 4)] == [[1, 2], [3], []]
