"""A takeover does just what its order says, and each refusal names the order that would be accepted."""

import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.metadata.commands import SkipProducerIds
from raftkafka.model.tiers import NO_HEAD, Claim, Head
from raftkafka.services.object_store import takeover
from raftkafka.services.object_store.claim_advice import ClaimAdvice
from raftkafka.services.object_store.takeover import SKIPPED_IDS, TakeoverRefusedError, propose
from tests.unit.services.object_store.restored import Restored, history, lose
from tests.unit.services.tiering.uploaded import PREFIX

__all__ = ["history"]


class Watched(Restored):
    """It has once had the token `earlier`. `why_not` is what its owner tells the operator."""

    next_producer_id, why_not = 5, None

    def __init__(self, *arguments, **fields):
        super().__init__(*arguments, **fields)
        self.commands = []
        self.advice = ClaimAdvice("")
        self.advice.note(Claim(prefix=PREFIX, token="earlier"))

    async def commit(self, command):
        assert not self.is_owner, "the claim changes last"
        self.commands.append(command)
        await super().commit(command)

    def refuse(self, token, why_not):
        self.why_not = why_not

    async def refusal(self, attempt):
        with pytest.raises(TakeoverRefusedError) as raised:
            await attempt
        assert (self.why_not, self.commands, self.is_owner) == (str(raised.value), [], False)
        return self.why_not

    def propose(self):
        return propose(self.tier.objects, self, self, self.local_starts)


async def test_an_order_for_another_token_changes_nothing(history):
    tier, heads = history
    cluster = Watched(tier, heads[0], "theirs")
    await cluster.adopt(token="forgotten")
    assert (cluster.commands, cluster.is_owner) == ([], False)


async def test_only_an_adoption_skips_producer_ids_and_only_a_newer_head_is_stored(history):
    tier, heads = history
    lose(tier, 1, ".0")
    for mode, commands in (("keep", []), ("adopt", [SkipProducerIds(below=5 + SKIPPED_IDS)])):
        cluster = Watched(tier, heads[2], "theirs")
        await cluster.adopt(mode)
        assert (cluster.commands, cluster.claim) == (commands, Claim(prefix=PREFIX, token="new", previous="theirs"))


async def test_a_head_is_never_shortened_and_takes_no_manifest_of_deleted_records(history):
    tier, heads = history
    newest, unknown = heads[2], replace(heads[2], manifest="lost.manifest")
    for known, expected in [
        (NO_HEAD, newest),
        (Head(generation=2, start=5, end=5), replace(newest, start=5)),
        (Head(generation=2, start=6, end=6), Head(generation=3, start=6, end=6)),
        (Head(generation=3, start=2, end=2), Head(generation=3, start=2, end=2)),
        (unknown, replace(newest, generation=4)),
        (replace(unknown, end=7), replace(unknown, end=7)),
    ]:
        cluster = Watched(tier, known, "theirs")
        await cluster.adopt()
        found = cluster.head
        assert (found.generation, found.manifest, found.start, found.end) == (
            (expected.generation, expected.manifest, expected.start, expected.end)
        ), known


async def test_a_topic_that_is_not_tiered_adopts_nothing(history):
    tier, _ = history
    cluster = Watched(tier, NO_HEAD, "theirs")
    cluster.configs = {}
    await cluster.adopt()
    assert (cluster.head, cluster.is_owner) == (NO_HEAD, True)


async def test_an_adopted_head_begins_where_the_other_cluster_s_did_and_has_its_longest_manifest(history):
    tier, heads = history
    for count in (1, 3, 2):
        tier.set_head(replace(heads[2], start=2))
        while tier.log.log_end_offset < 6 + count:
            tier.append(9)
            tier.roll()
        if count == 2:
            tier.unsent = lambda unsent=tier.unsent: unsent()[:2]
        await tier.upload()
    cluster = Watched(tier, heads[0], "theirs")
    await cluster.adopt()
    assert (cluster.head.generation, cluster.head.start, cluster.head.end) == (4, 2, 9)


async def test_a_damaged_newest_manifest_is_not_passed_over(history):
    tier, heads = history
    (name,) = [each for each in tier.store.objects if each.endswith(heads[2].manifest)]
    tier.store.objects[name] = b"damaged"
    tier.restart()
    cluster = Watched(tier, heads[0], "theirs")
    assert "put it back" in await cluster.refusal(cluster.adopt())


async def test_a_refusal_names_the_offsets_that_neither_the_store_nor_the_disk_has(history):
    tier, heads = history
    lose(tier, 1, ".0")
    lose(tier, 3, ".0")
    for start, local_start, lacking in [(0, 4, "0 and 1"), (1, 5, "1 and 4"), (0, 9, "0 and 5"), (1, None, "1 and 5")]:
        cluster = Watched(tier, replace(heads[2], start=start), "theirs", local_start)
        assert f"between offsets {lacking};" in await cluster.refusal(cluster.adopt("keep"))


async def test_a_refusal_counts_the_partitions_that_it_does_not_name(history, monkeypatch):
    tier, heads = history
    monkeypatch.setattr(takeover, "PARTITIONS_NAMED", 2)
    for count, ending in ((2, "and 5; set"), (3, "and 5 and 1 more; set")):
        cluster = Watched(tier, heads[2], "theirs", None)
        cluster.partitions = [SimpleNamespace(index=90 + at, head=heads[2]) for at in range(count)]
        text = await cluster.refusal(cluster.adopt("keep"))
        assert (text.count("orders-"), ending in text) == (2, True), text


async def test_a_waiver_holds_only_for_its_mode(history):
    tier, heads = history
    lose(tier, 1, ".0")
    cluster = Watched(tier, heads[2], "abcd", None)
    waiver = (await cluster.refusal(cluster.adopt("keep"))).split()[-1]
    await cluster.refusal(cluster.adopt("adopt", waiver))
    await cluster.adopt("keep", waiver)
    assert cluster.is_owner


async def test_a_lost_owner_object_is_written_again_even_in_a_store_without_other_objects(history):
    tier, _ = history
    tier.store.objects.clear()
    cluster = Watched(tier, NO_HEAD, "")
    await cluster.adopt("keep")
    assert (cluster.token, cluster.claim) == ("old", Restored.claim)


async def test_for_an_outdated_copy_the_proposed_order_is_accepted_and_names_its_cost(history):
    tier, heads = history
    lose(tier, 1, ".0")
    lose(tier, 3, ".0")
    for local_start, cost in ((0, ""), (2, ", which accepts that the object store lacks records of orders")):
        cluster = Watched(tier, heads[0], "earlier", local_start)
        order, rest = re.search(r"takeover=keep:(\w+)(.*)", await cluster.refusal(cluster.propose())).groups()
        assert (order == "earlier", rest.startswith(cost or ";")) == (not cost, True)
        await cluster.adopt("keep", order)
        assert cluster.is_owner


async def test_nothing_is_proposed_for_a_current_or_a_foreign_token(history):
    tier, heads = history
    for token, claim in [("earlier", {"token": "earlier"}), ("earlier", {"previous": "earlier"}), ("theirs", {})]:
        cluster = Watched(tier, heads[2], token)
        cluster.claim = replace(cluster.claim, **claim)
        await cluster.propose()
        assert cluster.why_not is None
