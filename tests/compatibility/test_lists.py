"""The present code keeps all that users of earlier versions rely on: names, arguments, defaults and fields."""

from __future__ import annotations

import pytest

from tests.compatibility.lists import LISTS, FrozenList, complaint


@pytest.mark.parametrize("frozen", LISTS, ids=lambda frozen: frozen.name)
def test_users_of_earlier_versions_are_not_broken(frozen: FrozenList) -> None:
    if found := complaint(frozen, frozen.present()):
        pytest.fail(found, pytrace=False)
