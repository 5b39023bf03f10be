"""Of two clusters with one prefix, only one stays the owner of the objects (O10). Time is virtual."""

import asyncio
from dataclasses import replace
from functools import partial
from random import Random
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.metadata.image import Image
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.tiers import NO_CLAIM, Claim
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.ownership import CHECK_AGAIN_S, CHECK_S, UNCONFIRMED, Owner
from raftkafka.services.object_store.service import StoreService
from raftkafka.settings.values import LogSettings, Settings
from tests.support.stores.memory_store import MemoryStore

CLAIM = Claim(prefix="p", token="current", previous="previous")
NEXT = Claim(prefix="p", token="next", previous="current")


class Cluster:
    """One node's metadata and its part in the claim. The object `owner` has the token `stored`."""

    def __init__(self, stored="current", claim=CLAIM, *, seed=1, store=None, write_gap_s=0.0, **options):
        self.image, self.store = SimpleNamespace(controller_epoch=1, claim=claim), store or MemoryStore()
        self.owner = Owner(self.store, self, self.submit, Random(seed), write_gap_s=write_gap_s, **options)
        self.committed_at = None
        if stored:
            self.put(stored)

    async def submit(self, decide):
        (command,) = decide(self.image).commands
        if command.replaces == self.image.claim.token:
            self.image.claim, self.committed_at = command.claim, now()

    async def wait_for(self, holds, timeout_s):
        if not holds(self.image):
            await asyncio.sleep(timeout_s)
        return holds(self.image)

    def put(self, token):
        self.store.objects["p/owner"] = token.encode()

    def learn_soon(self, claim):
        asyncio.get_running_loop().call_later(0.5, setattr, self.image, "claim", claim)

    def before_swaps(self, action):
        self.store.fails = lambda method, name: method == "swap" and action()

    @property
    def stored(self):
        return self.store.objects.get(f"{self.image.claim.prefix}/owner", b"").decode()


def now():
    return asyncio.get_running_loop().time()


async def refusal(call):
    """The text of the StoreError, or an empty one."""
    try:
        await call
    except StoreError as error:
        return str(error)
    return ""


async def test_each_renewal_puts_a_new_token_under_the_same_prefix():
    cluster = Cluster("", NO_CLAIM)
    await cluster.owner.renew()
    first = cluster.image.claim
    await cluster.owner.renew()
    assert cluster.stored != first.token
    assert cluster.image.claim == Claim(prefix=first.prefix, token=cluster.stored, previous=first.token)


async def test_a_controller_counts_as_the_owner_only_after_a_renewal_in_its_own_epoch():
    cluster = Cluster()
    assert cluster.owner.why_not() == UNCONFIRMED
    await cluster.owner.renew()
    assert cluster.owner.why_not() is None
    cluster.image.controller_epoch += 1
    assert cluster.owner.why_not() == UNCONFIRMED


async def test_of_two_copies_of_a_cluster_the_second_to_renew_is_refused():
    original = Cluster()
    await original.owner.renew()
    copy = Cluster("", original.image.claim, seed=2, store=original.store)
    await copy.owner.renew()
    assert "another cluster" in await refusal(original.owner.renew())
    assert "another cluster" in original.owner.why_not()
    assert (original.stored, original.owner.mismatches, copy.owner.mismatches) == (copy.image.claim.token, 1, 0)


async def test_a_lost_swap_is_a_success_only_if_the_store_has_the_new_token():
    """A repeated request may meet its own first attempt."""
    cluster = Cluster()
    cluster.before_swaps(lambda: cluster.put(cluster.image.claim.token))
    await cluster.owner.renew()
    cluster.before_swaps(lambda: cluster.put("of a copy"))
    assert "another cluster" in await refusal(cluster.owner.renew())
    assert cluster.stored == "of a copy"


async def test_an_unfinished_swap_is_finished_before_the_next_token_is_committed():
    cluster, seen = Cluster("previous"), []
    cluster.before_swaps(lambda: seen.append((cluster.stored, cluster.image.claim.previous)))
    await cluster.owner.renew()
    assert seen == [("previous", "previous"), ("current", "current")]


async def test_a_store_that_ignores_every_swap_proves_nothing():
    cluster = Cluster()
    cluster.store.swap = lambda *_: asyncio.sleep(0, False)
    assert "refuses to replace" in await refusal(cluster.owner.renew())
    assert cluster.owner.why_not() == UNCONFIRMED


async def test_a_controller_whose_token_another_has_replaced_is_deposed():
    cluster = Cluster()
    with pytest.raises(ApiError) as refused:
        await cluster.owner.set_claim(NEXT, replaces="previous")
    assert (refused.value.code, cluster.image.claim) == (ErrorCode.NOT_CONTROLLER, CLAIM)


async def test_a_confirmation_renews_only_a_claim_that_is_in_doubt():
    cluster = Cluster()
    await cluster.owner.confirm()
    claim = cluster.image.claim
    assert (cluster.owner.why_not(), claim.previous) == (None, "current")
    await cluster.owner.confirm(reads_store=True)
    cluster.put("of a copy")
    await cluster.owner.confirm()
    assert cluster.image.claim == claim
    assert "another cluster" in await refusal(cluster.owner.confirm(reads_store=True))


async def test_a_lost_token_is_written_again_but_replaces_no_other():
    for stored, after in [("", "current"), ("of a copy", "of a copy")]:
        cluster = Cluster(stored)
        await cluster.owner.write_lost_token(CLAIM)
        assert cluster.stored == after


async def test_the_gap_also_follows_a_failed_write_and_passes_before_the_commit():
    """Uploads wait from the commit until the swap."""
    cluster, began = Cluster("", write_gap_s=5.0), now()
    cluster.before_swaps(lambda: now() == began)
    assert await refusal(cluster.owner.write_lost_token(CLAIM))
    await cluster.owner.write_lost_token(CLAIM)
    assert now() - began == 5
    await cluster.owner.renew()
    assert cluster.committed_at == now() == began + 10


async def test_the_reason_of_a_refused_takeover_lasts_until_the_token_or_the_owner_changes():
    cluster = Cluster()
    await cluster.owner.renew()
    cluster.put("theirs")
    cluster.owner.refuse("theirs", "objects are missing")
    assert cluster.owner.why_not() == await refusal(cluster.owner.check_store()) == "objects are missing"
    assert await refusal(cluster.owner.renew()) == "objects are missing"
    cluster.put("a third")
    assert "another cluster" in await refusal(cluster.owner.renew())
    cluster.put(cluster.image.claim.token)
    await cluster.owner.renew()
    cluster.put("theirs")
    assert "another cluster" in await refusal(cluster.owner.renew())


async def test_objects_replace_local_records_unless_the_store_has_an_unknown_token():
    for stored, is_refused in [("", False), ("current", False), ("previous", False), ("of a copy", True)]:
        assert bool(await refusal(Cluster(stored).owner.check_no_other_owner())) == is_refused, stored


async def test_a_node_uploads_only_to_a_store_with_the_current_token():
    assert await refusal(Cluster("current").owner.check_store()) == ""
    for stored, cause in [("", "is missing"), ("previous", "has not replaced"), ("of a copy", "another cluster")]:
        assert cause in await refusal(Cluster(stored).owner.check_store()), stored
    cluster = Cluster()
    cluster.store.fails = lambda *_: True
    assert "no answer" in await refusal(cluster.owner.check_store())


async def test_a_node_waits_for_metadata_that_lags_behind_the_store():
    for check in (Owner.check_store, Owner.check_no_other_owner):
        cluster = Cluster("next")
        cluster.learn_soon(NEXT)
        assert await refusal(check(cluster.owner)) == "", check


async def test_a_node_waits_for_a_swap_that_is_on_its_way_and_no_longer():
    for swap_s, waited_s in [(0.05, 0.1), (0.5, 0.6), (2.5, 2.6)]:
        cluster, began = Cluster("previous"), now()
        asyncio.get_running_loop().call_later(swap_s, cluster.put, "current")
        await cluster.owner.check_store()
        assert now() - began == pytest.approx(waited_s)


async def test_a_node_waits_for_the_first_renewal_of_its_cluster():
    """Before that, the store need not have the object `owner`."""
    first = replace(CLAIM, previous="")
    assert await refusal(Cluster("current", first).owner.check_store()) == UNCONFIRMED
    cluster = Cluster("current", first)
    cluster.learn_soon(CLAIM)
    await cluster.owner.check_store()


async def test_a_check_holds_for_a_while_and_a_failed_one_is_repeated_sooner():
    cluster = Cluster()
    await cluster.owner.check_store()
    for stored, valid_s, is_refused in [("of a copy", CHECK_S, True), ("current", CHECK_AGAIN_S, False)]:
        cluster.put(stored)
        await asyncio.sleep(valid_s)
        assert bool(await refusal(cluster.owner.check_store())) != is_refused
        await asyncio.sleep(0.5)
        assert bool(await refusal(cluster.owner.check_store())) == is_refused


async def test_an_owner_keeps_uploading_after_a_failed_renewal_unless_the_swap_is_missing():
    cluster = Cluster()
    await cluster.owner.renew()
    cluster.store.fails = lambda *_: True
    assert await refusal(cluster.owner.renew())
    cluster.store.fails = lambda method, name: method == "swap"
    await cluster.owner.check_store()
    assert await refusal(cluster.owner.renew())
    await asyncio.sleep(2 * CHECK_S)
    assert "no answer" in await refusal(cluster.owner.check_store())


async def test_a_failed_first_renewal_stops_uploads_only_in_its_controller_epoch():
    cluster = Cluster()
    cluster.store.fails = lambda *_: True
    assert await refusal(cluster.owner.renew())
    cluster.store.fails = lambda *_: False
    assert "no answer" in await refusal(cluster.owner.check_store())
    cluster.image.controller_epoch += 1
    await cluster.owner.check_store()


async def test_uploads_that_wait_for_the_first_claim_learn_why_it_has_failed():
    cluster = Cluster("", NO_CLAIM)
    cluster.store.fails = lambda *_: True
    waiting, renewing = await asyncio.gather(refusal(cluster.owner.check_store()), refusal(cluster.owner.renew()))
    assert "no answer" in renewing
    assert waiting == renewing


async def original_and_other(place, *, must_watch=True):
    """A cluster that has just renewed its claim, and a node with the same metadata at `place`."""
    original = Cluster(place=lambda: "here", must_watch=lambda: must_watch)
    original.image.claim = replace(CLAIM, token=original.owner.new_token())
    original.put(original.image.claim.token)
    await original.owner.renew()
    return original, Cluster(
        "", original.image.claim, seed=2, store=original.store, place=lambda: place, must_watch=lambda: must_watch
    )


async def test_the_copy_of_a_running_node_never_replaces_the_token():
    original, copy = await original_and_other("elsewhere")
    claim = copy.image.claim
    waiting = asyncio.gather(refusal(copy.owner.renew()), refusal(copy.owner.check_store()))
    await asyncio.sleep(1.9 * CHECK_S)
    await original.owner.renew()
    assert all("another cluster" in each for each in await waiting)
    assert (copy.image.claim, copy.owner.watch.is_running) == (claim, True)


async def test_a_copy_does_not_finish_the_swap_of_its_original():
    original, copy = await original_and_other("elsewhere")
    original.put(original.image.claim.previous)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(copy.owner.renew(), 1.9 * CHECK_S)
    assert copy.stored == original.image.claim.previous
    assert not copy.owner.watch.holds_work


async def test_after_a_power_cut_the_work_waits_for_two_quiet_intervals_without_a_problem():
    _, moved = await original_and_other("elsewhere")
    tasks, done = background.Tasks(), []

    async def do(work):
        await work()
        done.append(work)

    for work in (moved.owner.renew, moved.owner.confirm, moved.owner.check_store):
        tasks.start(TaskKind.TIER_CLAIM, partial(do, work))
    await asyncio.sleep(2 * CHECK_S - 1)
    assert (done, node_problems().current()) == ([], [])
    await asyncio.sleep(5)
    assert (len(done), moved.owner.why_not()) == (3, None)
    await tasks.stop()


@pytest.mark.parametrize(("place", "must_watch"), [("here", True), ("elsewhere", False)], ids=["restart", "election"])
async def test_a_restart_in_the_same_place_and_an_election_do_not_wait(place, must_watch):
    _, successor = await original_and_other(place, must_watch=must_watch)
    await asyncio.wait_for(successor.owner.renew(), 1)
    assert successor.owner.why_not() is None


class Moved:
    """The home of a node that has started in another directory."""

    has_moved = True

    def settle(self):
        self.has_moved = False


async def test_a_controller_that_has_moved_gives_up_the_token_for_its_whole_cluster():
    copy = Cluster(home=(home := Moved()))
    copy.owner.advice.note(CLAIM)
    upload = asyncio.create_task(refusal(copy.owner.check_store()))
    await asyncio.sleep(CHECK_S)
    assert not upload.done()
    assert await refusal(copy.owner.renew())
    assert await upload
    assert (copy.stored, home.has_moved) == ("current", False)
    successor = Cluster(claim=copy.image.claim)
    assert await refusal(successor.owner.renew())

    copy.owner.advice.note(copy.image.claim)
    assert "only reads its object store" in await refusal(copy.owner.renew())
    assert not copy.owner.advice.is_own("current"), "a takeover must watch for the original"


async def test_a_node_stays_moved_until_the_token_is_given_up():
    copy = Cluster(home=(home := Moved()))
    copy.owner.commit = lambda _: asyncio.sleep(0)
    with pytest.raises(ApiError):
        await copy.owner.renew()
    assert home.has_moved


async def test_a_cluster_without_objects_may_move():
    cluster = Cluster("", NO_CLAIM, home=(home := Moved()))
    await cluster.owner.renew()
    assert (cluster.owner.why_not(), home.has_moved) == (None, False)


@pytest.mark.parametrize(
    ("is_current", "is_leader", "settles"), [(True, False, True), (False, False, False), (True, True, False)]
)
async def test_a_moved_node_settles_once_another_controller_has_registered_it(is_current, is_leader, settles):
    services = Mock(settings=Settings(), is_current=lambda: is_current, consensus=Mock(is_leader=is_leader))
    services.store.image = image = replace(Image.empty(), claim=CLAIM)
    services.clock = SimpleNamespace(now_ms=int)
    StoreService(services, MemoryStore(), log=LogSettings, random=Random(0), home=(home := Moved()))
    services.store.subscribe.call_args.args[0](image, Mock(broker_configs=()))
    assert home.has_moved != settles
