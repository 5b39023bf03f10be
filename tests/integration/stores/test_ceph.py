"""The store of `s3://` URLs against a real gateway of Ceph."""

from __future__ import annotations

import asyncio

import pytest

from tests.integration.stores.contract import check, opened, why_unfit
from tests.integration.stores.life import live_through
from tests.integration.stores.logins import WRONG
from tests.support.stores.ceph import Ceph
from tests.support.stores.object_stores import isolated

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]


@isolated
async def test_ceph_keeps_the_contract_and_a_wrong_setting_is_named(tmp_path):
    with Ceph(tmp_path) as server:
        await check(opened(server.properties("one/two")), many=1_100)
        for key, (value, cause) in WRONG.items():
            assert cause in await why_unfit({**server.properties(), key: value})
        # This gateway has no key service.
        assert "object.store.encryption" in await why_unfit(
            {**server.properties(), "object.store.encryption": "AES256"}
        )
        assert server.objects() == {}


@isolated
async def test_ceph_lets_one_of_several_clients_win_each_swap(tmp_path):
    with Ceph(tmp_path) as server:
        stores = [opened(server.properties()) for _ in range(4)]
        version = None
        for turn in range(20):
            tokens = [b"%d of %d" % (turn, at) for at in range(len(stores))]
            swaps = [store.swap("owner", token, version) for store, token in zip(stores, tokens, strict=True)]
            won = await asyncio.gather(*swaps)
            assert won.count(True) == 1
            assert server.request("GET", "/owner") == tokens[won.index(True)]
            _, version, _ = await stores[0].get_versioned("owner")
        await stores[0].delete(["owner"])
        assert not await stores[0].swap("owner", b"late", version)
        await asyncio.gather(*[store.probe() for store in stores])


@isolated
async def test_a_cluster_tiers_saves_and_is_restored_on_ceph(tmp_path):
    with Ceph(tmp_path) as server:
        await live_through(server.properties("site"), server.objects)
