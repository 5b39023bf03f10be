"""An order waits for a quiet owner, and stays until the backup has recorded its check. Time is virtual."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.metadata.decide.restored_configs import cluster_configs
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.takeover import CONFIG, Standing, split_standing
from raftkafka.model.tiers import Claim
from raftkafka.services.object_store.claim_advice import ClaimAdvice
from raftkafka.services.object_store.takeover_orders import TakeoverOrders
from raftkafka.services.object_store.token_watch import TokenWatch
from raftkafka.settings.values import ObjectStoreSettings

ORDERED = replace(Image.empty(), broker_configs={ALL_BROKERS: {CONFIG: "keep:ab"}})


def ordered(**settings):
    owner = Mock(watch=TokenWatch(30), advice=ClaimAdvice(""), why_not=lambda: "another cluster", commit=AsyncMock())
    orders = TakeoverOrders(owner, ObjectStoreSettings(**settings))
    assert orders.note(ORDERED)
    return owner, orders


async def test_an_order_is_due_only_once_the_other_token_has_stayed_for_two_intervals():
    owner, orders = ordered()
    for token, is_running in [("aa", False), ("aa", False), ("ab", True), ("ab", True)]:
        owner.watch.see(token)
        assert (orders.is_due(), owner.watch.is_running) == (False, is_running)
        await asyncio.sleep(59)
    assert not orders.is_due()  # Only a read shows that the token has stayed.
    owner.watch.see("ab")
    assert (orders.is_due(), owner.watch.is_running) == (True, False)


@pytest.mark.parametrize("token", ["", "earlier"])
async def test_an_order_is_due_at_once_if_no_other_cluster_has_written_the_token(token):
    owner, orders = ordered()
    owner.advice.note(Claim(token="earlier"))
    owner.watch.see(token)
    assert orders.is_due()


async def test_an_order_is_deleted_only_after_the_check_of_the_backup():
    owner, orders = ordered(backup_enable=True)
    await orders.finish()
    owner.commit.assert_not_called()
    orders.is_backup_checked = lambda: True
    await orders.finish()
    assert owner.commit.call_args.args[0].configs == {CONFIG: None}


async def test_a_withdrawn_order_leaves_that_of_the_file_and_the_check_of_the_backup():
    _, orders = ordered(takeover="adopt:cd")
    assert orders.current == "keep:ab"
    orders.note(Image.empty())
    assert (orders.current, orders.is_pending) == ("adopt:cd", False)
    _, orders = ordered()
    orders.note(Image.empty())
    assert orders.were_given


def test_a_restore_does_not_bring_an_order_into_another_cluster():
    assert cluster_configs(ORDERED) == {}


@pytest.mark.parametrize("standing", [Standing(""), Standing("ab", is_running=True), Standing("ab", True, "keep:abcd")])
def test_the_command_reads_the_standing_that_the_controller_writes(standing):
    assert split_standing(standing.after("a cause [token 12]; more")) == ("a cause [token 12]; more", standing)
    assert split_standing("the store is down") == ("the store is down", None)
