"""A controller that finds an unknown token in the store stops at once, and blames another cluster only if it still leads."""

from random import Random
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.tiers import Claim
from raftkafka.ports.object_store import StoreError, Versioned
from raftkafka.services.object_store.ownership import Owner


@pytest.mark.parametrize(
    ("refusal", "raised"),
    [(None, StoreError), (ApiError(ErrorCode.NOT_CONTROLLER), ApiError)],
    ids=["leading", "deposed"],
)
async def test_an_unknown_token_is_never_replaced(refusal, raised):
    objects = Mock(get_versioned=AsyncMock(return_value=Versioned(b"unknown", 1)))
    image = SimpleNamespace(controller_epoch=3, claim=Claim(prefix="p", token="ours", previous="earlier"))
    owner = Owner(objects, SimpleNamespace(image=image), AsyncMock(side_effect=refusal), Random(1))
    with pytest.raises(raised):
        await owner.renew()
    assert "another cluster" in owner.why_not()
    objects.swap.assert_not_called()
