"""A restore takes the backup and the restore point that its request means. In doubt, it asks instead of guessing."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.metadata.commands import AddAcl, NoteSaved, SetScramCredential
from raftkafka.metadata.links import Link, Mirror
from raftkafka.model.api.backup import BackupSource, RestoreBackup
from raftkafka.model.api.links import LinkSettings, MirrorState
from raftkafka.model.backup import AT_NEWEST, RESTORE_MARK, Restore, RestoreReport, RestoreState, Saved
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import ScramCredential
from raftkafka.services.backup.controller import point_choice
from raftkafka.services.backup.controller.point_choice import CLOCK_SLACK_MS, choose_point, is_next_time_doubtful
from raftkafka.services.backup.controller.restore_plan import PARTIAL_LEAD_MS, plan_restore
from raftkafka.storage.backup.names import PointId
from tests.unit.metadata.link_commands import ACLS
from tests.unit.services.backup.controlled import OWN, Backup, Controlled, topic
from tests.unit.storage.backup.trails import trail

NOT_FOUND, AMBIGUOUS = ErrorCode.RESOURCE_NOT_FOUND, ErrorCode.INVALID_REQUEST
MORE = {"orders": trail(0, 20)}
CANCELLED = topic("orders", life=2, mirror=Mirror(link=RESTORE_MARK))
"""A topic whose restore has never ended."""


class Planner(Controlled):
    def backup(self, prefix="lost"):
        return Backup(self.bucket, prefix)

    async def plan(self, cluster="", **fields):
        request = RestoreBackup(restore_id="id", source=BackupSource(cluster=cluster), **fields)
        return await plan_restore(self.context, self.reader, request, now_ms=self.time_ms)

    async def choice(self, **fields):
        """The prefix and the time of the restore point, or the code of the refusal."""
        try:
            plan = await self.plan(**fields)
        except ApiError as error:
            self.told = error.message
            return error.code
        self.told = "\n".join(plan.report.notes)
        return plan.prefix, plan.point.id.time_ms

    async def tells(self, words, **fields):
        await self.choice(**fields)
        return words in self.told


@pytest.fixture
async def here():
    return Planner()


def ids(*times_ms):
    return [PointId(number, time_ms, 0, True) for number, time_ms in enumerate(times_ms, 1)]


# The backup


async def test_a_cluster_is_chosen_by_its_id_or_its_prefix(here):
    assert await here.choice() is NOT_FOUND
    here.backup("east").add(1_000, "orders")
    here.backup("west").add(2_000, "orders")
    assert await here.choice() is await here.choice(topic="orders") is AMBIGUOUS
    assert await here.choice(cluster="east") == ("east", 1_000)
    assert await here.choice(cluster="west-id") == ("west", 2_000)
    assert await here.choice(cluster="north") is NOT_FOUND

    here.backup("broken").add(1_000, "orders").damage(1)
    assert await here.choice(cluster="east") == ("east", 1_000)


async def test_a_whole_restore_does_not_prefer_the_backup_of_its_own_cluster(here):
    own = here.backup(OWN).add(5_000)
    here.backup().add(1_000, "orders")
    here.backup("empty").add(1_000)
    assert await here.choice() == ("lost", 1_000)
    own.add(6_000, "orders")
    assert await here.choice() is AMBIGUOUS
    assert "lost (until 1970-01-01T00:00:01.000Z), own (this cluster, until 1970-01-01T00:00:06.000Z)" in here.told
    assert await here.choice(at_ms=4_999) == await here.choice(at_ms=4_999, topic="orders") == ("lost", 1_000)
    assert await here.choice(at_ms=5_000) is AMBIGUOUS


async def test_deleted_topics_make_a_backup_a_candidate_only_for_a_time_or_their_name(here):
    here.backup("east").add(0, "orders").add(2_000)
    here.backup("west").add(0).add(3_000, "bills")
    here.backup("late").add(1).add(2, "bills").add(3)
    assert await here.choice() == ("west", 3_000)
    assert await here.choice(topic="orders") == ("east", 0)
    assert await here.choice(at_ms=0) is AMBIGUOUS
    assert ("east" in here.told, "late" in here.told) == (True, False)


async def test_a_restore_point_without_topics_is_taken_only_if_its_prefix_is_named(here):
    here.backup(OWN).add(2_000)
    assert await here.choice() is NOT_FOUND
    assert await here.choice(cluster=OWN) == (OWN, 2_000)
    here.backup().add(1_000)
    assert await here.choice(cluster="lost-id") is NOT_FOUND
    assert await here.tells("that of lost has none")
    assert await here.tells("the backup has no topic 'orders' at 1970-01-01T00:00:02", topic="orders")


@pytest.mark.parametrize(
    ("own_topics", "chosen"),
    [
        (["orders"], (OWN, 3_000)),
        ([topic("orders", life=2)], AMBIGUOUS),
        ([topic("orders", life=2, mirror=Mirror(link="", source_topic_id=b"x" * 16))], AMBIGUOUS),
        ([], AMBIGUOUS),
    ],
    ids=["restored from it", "created by a client", "from a third cluster", "deleted"],
)
async def test_the_own_backup_of_a_topic_is_preferred_to_a_lost_one_only_if_that_is_the_one_from_which_it_was_restored(
    here, own_topics, chosen
):
    origin = Mirror(link="", source_topic_id=topic("orders").topic_id, state=MirrorState.PROMOTED)
    restored = topic("orders", life=2, mirror=origin)
    here.backup().add(1_000, "orders")
    here.backup(OWN).add(2_000, restored).add(3_000, *[restored if each == "orders" else each for each in own_topics])
    assert await here.choice(topic="orders") == chosen


def later(delay_s, action, *arguments, **options):
    asyncio.get_running_loop().call_later(delay_s, lambda: action(*arguments, **options))


@pytest.mark.parametrize("own_topics", [[topic("orders", life=2)], []], ids=["it exists", "it was deleted"])
@pytest.mark.parametrize("clock_ms", [0, 1_000_000, 9_000_000_000], ids=["behind", "right", "ahead"])
async def test_the_own_backup_is_preferred_to_another_only_while_that_grows(here, clock_ms, own_topics):
    here.backup(OWN).add(1_000, topic("orders", life=2)).add(2_000, *own_topics)
    west = here.backup("west").add(clock_ms, "orders").add(clock_ms + 10_000, "orders")
    assert await here.choice(topic="orders") is AMBIGUOUS
    later(15, west.add, clock_ms + 20_000, "orders", is_complete=False)
    assert await here.choice(topic="orders") == (OWN, 2_000 if own_topics else 1_000)
    assert "other running clusters have saved a topic of this name too: west-id;" in here.told
    assert await here.choice(topic="orders") is AMBIGUOUS


async def test_one_backup_that_does_not_grow_makes_the_operator_choose(here):
    here.backup(OWN).add(1_000, topic("orders", life=2))
    west, lost = here.backup("west").add(1_000, "orders"), here.backup().add(1_000, "orders")
    later(1, west.add, 2_000, "orders")
    assert await here.choice(topic="orders") is AMBIGUOUS
    later(1, west.add, 3_000, "orders")
    later(9, lost.add, 3_000, "orders")
    assert await here.choice(topic="orders") == (OWN, 1_000)


async def test_a_damaged_an_older_or_a_deleted_point_is_no_sign_of_life(here):
    here.backup(OWN).add(1_000, topic("orders", life=2))
    lost = here.backup().add(1_000, "orders").add(2_000, "orders").add(3_000, "orders")
    lost.damage(3)
    objects, first = here.bucket.objects, lost.newest.kept[0].name("lost")
    later(1, objects.update, {first: objects.pop(first)})
    later(3, objects.clear)
    assert await here.choice(topic="orders") is AMBIGUOUS


async def test_a_growing_backup_decides_only_for_a_topic_of_the_own_one(here):
    here.backup(OWN).add(1_000, "bills")
    others = [here.backup(each).add(1_000, "orders") for each in ("east", "west")]
    for fields in ({"topic": "orders"}, {}):
        for each in others:
            later(1, each.add, 2_000, "orders")
        assert await here.choice(**fields) is AMBIGUOUS


@pytest.mark.parametrize("tie", ["id", "link", "restore", "copy", "copy of a deleted topic", None])
async def test_a_running_cluster_that_this_one_may_replace_makes_the_operator_choose(here, tie):
    here.backup(OWN).add(1_000, topic("orders", life=2))
    old = here.backup("old").add(1_000, "orders", "bills", "gone").add(2_000, "orders", "bills")

    def source(kind):
        return "old" if tie == kind else "older"

    origin = topic({"copy": "bills", "copy of a deleted topic": "gone"}.get(tie, "foreign"))
    copy = topic("copy", mirror=Mirror(link="", source_topic_id=origin.topic_id, state=MirrorState.PROMOTED))
    access = {"settings": LinkSettings(bootstrap_servers="unused"), "sealed_access": b"", "security_protocol": ""}
    ended = {"sealed_source": b"", "topic": "", "new_name": "", "report": RestoreReport(), "state": RestoreState.DONE}
    restore = Restore(restore_id="earlier", point=old.newest.id.name(source("restore")), **ended)
    here.image = replace(
        here.image,
        cluster_id=f"{source('id')}-id",
        links={"link": Link(name="link", source_cluster_id=f"{source('link')}-id", **access)},
        backup=replace(here.image.backup, restore=restore),
        topics={copy.topic_id: copy},
    )
    later(1, old.add, 3_000, "orders")
    assert await here.choice(topic="orders") == (AMBIGUOUS if tie else (OWN, 1_000))


@pytest.mark.parametrize(("times_ms", "waited_s"), [([0], 20), ([0, 3_600_000], 20), ([0, 1_000, 1_001], 7)])
async def test_the_wait_for_a_sign_of_life_follows_the_other_backup_and_ends_before_the_request(
    here, times_ms, waited_s
):
    here.backup(OWN).add(1_000, topic("orders", life=2))
    lost = here.backup()
    for time_ms in times_ms:
        lost.add(time_ms, "orders")
    now = asyncio.get_running_loop().time  # It is virtual.
    began = now()
    assert await here.choice(topic="orders") is AMBIGUOUS
    assert now() - began == pytest.approx(waited_s, abs=0.6)


async def test_among_foreign_backups_a_copy_is_not_preferred_to_its_origin(here):
    here.backup().add(1_000, "orders")
    here.backup("next").add(
        2_000, topic("orders", life=2, mirror=Mirror(link="", source_topic_id=topic("orders").topic_id))
    )
    assert await here.choice(topic="orders") is AMBIGUOUS


async def test_a_cancelled_restore_does_not_make_the_own_backup_a_candidate(here):
    here.backup().add(1_000, "orders")
    own = here.backup(OWN).add(2_000, CANCELLED).add(3_000)
    assert await here.choice(topic="orders") == ("lost", 1_000)
    assert await here.choice(topic="orders", cluster=OWN) is NOT_FOUND
    own.damage(1)
    assert await here.choice(topic="orders") is AMBIGUOUS


async def test_of_other_clusters_any_deleted_topic_of_that_name_makes_the_operator_choose(here):
    here.backup().add(1_000, "orders")
    here.backup("other").add(2_000, CANCELLED).add(3_000)
    here.backup(OWN).add(2_000, "bills").add(3_000)
    assert await here.choice(topic="orders") is AMBIGUOUS
    assert await here.choice(topic="unknown") is NOT_FOUND


async def test_a_topic_that_only_a_partial_or_later_point_has_keeps_the_own_backup_a_candidate(here):
    here.backup().add(1_000, "orders")
    here.backup(OWN).add(2_000).add(3_000, topic("orders", life=2), is_complete=False).add(4_000)
    assert await here.choice(topic="orders") is await here.choice(topic="orders", at_ms=2_000) is AMBIGUOUS


async def test_a_verification_prefers_the_own_backup_unless_only_another_has_topics(here):
    async def chosen():
        backups = await point_choice.find_backups(here.reader, "")
        return point_choice.backup_for_verification(backups, BackupSource(), store="", own_prefix=OWN, at_ms=-1).prefix

    lost, own = here.backup().add(1_000), here.backup(OWN).add(1_000)
    assert await chosen() == OWN
    lost.add(2_000, "orders")
    assert await chosen() == "lost"
    own.add(2_000, "orders")
    assert await chosen() == OWN


@pytest.mark.parametrize("at_ms", [-1, AT_NEWEST])
async def test_a_verification_of_a_named_store_chooses_as_a_restore_does(here, at_ms):
    async def chosen(cluster=""):
        backups, source = await point_choice.find_backups(here.reader, cluster), BackupSource(url="s", cluster=cluster)
        try:
            return point_choice.backup_for_verification(backups, source, store="s", own_prefix=OWN, at_ms=at_ms).prefix
        except ApiError as error:
            return error.code

    own = here.backup(OWN).add(1_000)
    assert await chosen() is await here.choice() is NOT_FOUND
    assert await chosen(OWN) == OWN
    here.backup().add(1_000, "orders")
    assert await chosen() == (await here.choice())[0] == "lost"
    own.add(2_000, "canary")
    assert await chosen() is await here.choice() is AMBIGUOUS
    assert await chosen("lost") == "lost"
    own.add(3_000)
    assert await chosen() == (await here.choice())[0] == "lost"
    assert await chosen(OWN) == OWN


# The time


def test_the_newest_point_up_to_the_time_is_chosen():
    listed = [*ids(0, 2_000, 2_000, 1_500), PointId(5, 3_000, 0, False)]
    for at_ms, number in ((0, 1), (1_499, 1), (1_500, 4), (2_000, 3), (9_000, 3), (-1, 4), (AT_NEWEST, 4)):
        assert choose_point(listed, at_ms).number == number, at_ms
    assert choose_point(listed, 9_000, allows_partial=True).number == 5
    for unusable, at_ms in ((listed[1:], 1_499), (listed[-1:], -1)):
        with pytest.raises(ApiError) as raised:
            choose_point(unusable, at_ms)
        assert raised.value.code is NOT_FOUND


async def test_a_time_in_the_future_is_refused_unless_a_point_has_exactly_that_time(here):
    latest_ms = here.time_ms + CLOCK_SLACK_MS
    here.backup().add(1_000, "orders").add(latest_ms + 9, "orders")
    assert await here.choice(at_ms=latest_ms) == ("lost", 1_000)
    assert await here.choice(at_ms=latest_ms + 1) is await here.choice(at_ms=latest_ms + 10) is NOT_FOUND
    assert await here.choice(at_ms=latest_ms + 9) == ("lost", latest_ms + 9)


def test_the_time_after_a_chosen_point_is_in_doubt_if_the_clock_has_gone_back():
    for later_ms, is_doubtful in (((), False), ((5, 5), False), ((6, 7), False), ((4, 7), True), ((9, 7), True)):
        listed = ids(5, *later_ms)
        assert is_next_time_doubtful(listed, listed[0]) == is_doubtful, later_ms


async def test_the_plan_names_the_topics_of_which_a_wrong_clock_may_hide_records(here):
    lost = here.backup().add(0, "orders", "bills").add(9_000, "orders", "bills")
    assert not await here.tells("a clock has jumped", at_ms=0)
    lost.add(2_000, "orders", "bills", trails=MORE)
    assert await here.tells("may have earlier records of orders;", at_ms=0)
    assert not await here.tells("a clock has jumped", at_ms=0, topic="bills")
    lost.add(1_000, "orders", trails={"orders": trail(0, 30)}, is_complete=False)
    assert not await here.tells("a clock has jumped")


async def test_the_plan_says_if_the_store_lacks_the_newest_points_of_this_cluster(here):
    here.backup(OWN).add(0, "orders").add(2_000, "orders", is_complete=False)
    here.backup().add(1_000, "bills")

    async def is_outdated(saved, topic="orders", **fields):
        here.apply(NoteSaved(saved=saved))
        return await here.tells("outdated copy", topic=topic, allows_partial="at_ms" in fields, **fields)

    assert not await is_outdated(Saved(number=2, point="point"))
    assert not await is_outdated(Saved(number=3))
    later = Saved(number=3, point="point")
    assert [await is_outdated(later, at_ms=each) for each in (-1, 2_000, 1_999, 0)] == [True, True, False, False]
    assert (await is_outdated(later), await is_outdated(later, topic="bills")) == (True, False)


# Partial restore points


@pytest.mark.parametrize(("lead_ms", "chosen"), [(PARTIAL_LEAD_MS, ("lost", 1_000)), (PARTIAL_LEAD_MS + 1, NOT_FOUND)])
async def test_the_operator_must_choose_if_a_much_newer_partial_point_has_more_records(here, lead_ms, chosen):
    both = (topic("orders", partitions=2), "bills")
    here.backup().add(1_000, *both).add(1_000 + lead_ms, *both, trails=MORE, is_complete=False)
    assert (await here.choice(), "has newer records of orders;" in here.told) == (chosen, True)
    assert ("--at 1970-01-01T00:00:01.000Z takes the last complete point" in here.told) == (chosen is NOT_FOUND)
    assert (await here.choice(at_ms=1_000), here.told) == (("lost", 1_000), "")
    assert (await here.choice(topic="bills"), "is newer; --partial" in here.told) == (("lost", 1_000), True)
    plan = await here.plan(allows_partial=True)
    assert (plan.report.time_ms, plan.report.is_complete) == (1_000 + lead_ms, False)
    assert [each.split(":")[0] for each in plan.report.notes] == ["the point is partial"]


async def test_one_partition_with_more_records_is_enough_to_ask(here):
    lost = here.backup().add(1_000, "orders")
    lost.add(9_000, topic("orders", partitions=2), is_complete=False)
    assert await here.choice() is NOT_FOUND


async def test_only_partial_points_up_to_the_requested_time_are_compared(here):
    lost = here.backup().add(1_000, "orders").add(5_000, "orders", trails=MORE, is_complete=False)
    lost.add(6_000, "orders", trails=MORE, is_complete=False).add(7_000, "orders", trails=MORE)
    assert await here.choice(at_ms=5_000) is NOT_FOUND
    assert not await here.tells("--partial accepts", at_ms=5_000, allows_partial=True)


async def test_an_earlier_partial_point_from_a_clock_that_was_ahead_stops_no_restore(here):
    lost = here.backup().add(5_000, "bills", is_complete=False).add(1_000, "orders", "bills")
    assert (await here.choice(at_ms=6_000), here.told) == (("lost", 1_000), "")
    lost.add(9_000, "orders", is_complete=False)
    assert await here.choice(at_ms=6_000, topic="orders") == ("lost", 1_000)


async def test_a_partial_point_that_is_damaged_or_lacks_the_topic_is_only_a_hint(here):
    lost = here.backup().add(1_000, "orders").add(9_000, "orders", "new", trails=MORE, is_complete=False)
    assert await here.tells("has no topic 'new' at 1970-01-01T00:00:01.000Z, but a partial point", topic="new")
    assert not await here.tells(", but", topic="new", at_ms=8_999)
    lost.damage(2)
    assert (await here.choice(), "is newer; --partial" in here.told) == (("lost", 1_000), True)


# Deleted topics


async def test_a_deleted_topic_comes_from_the_last_usable_point_that_has_it(here):
    lost = here.backup().add(1_000, "orders").add(2_000, "orders").add(3_000, "orders", "bills", is_complete=False)
    lost.add(4_000, "other").add(5_000, CANCELLED).add(6_000)
    assert await here.choice(topic="orders") == ("lost", 2_000)
    assert here.told.startswith("the topic was deleted, and this is the last point that has it")
    assert "an earlier topic" not in here.told
    assert await here.choice(topic="orders", allows_partial=True) == ("lost", 3_000)
    assert await here.choice(topic="bills") is NOT_FOUND


async def test_a_deleted_topic_that_only_partial_points_have_needs_consent(here):
    here.backup().add(1_000, "orders", is_complete=False).add(2_000, "bills")
    assert await here.choice(topic="orders") is NOT_FOUND
    assert await here.choice(topic="orders", allows_partial=True) == ("lost", 1_000)


async def test_the_plan_names_an_earlier_topic_of_the_same_name_that_can_be_restored(here):
    lost = here.backup().add(1_000, "orders").add(2_000, topic("orders", life=3)).add(3_000, CANCELLED)
    lost.add(4_000, topic("orders", life=4), "bills").add(5_000, topic("orders", life=4))
    assert await here.choice(topic="orders") == ("lost", 5_000)
    assert here.told == "an earlier topic of this name was deleted after 1970-01-01T00:00:02.000Z; --at selects it"
    lost.damage(2)
    assert await here.tells("deleted after 1970-01-01T00:00:01.000Z", topic="orders")


# The report


async def test_a_cluster_with_a_backup_is_told_if_the_topic_comes_from_another(here):
    here.backup().add(1_000, "orders")
    here.backup(OWN).add(1_000, "bills")
    assert not await here.tells("another cluster's backup", topic="orders")
    here.apply(NoteSaved(saved=Saved(number=1, point="point")))
    assert [await here.tells("another cluster's", topic=each) for each in ("orders", "bills")] == [True, False]


async def test_only_the_plan_of_a_topic_looks_for_its_deleted_records(here):
    here.backup().add(1_000, "orders", trails=MORE).add(2_000, "orders", trails={"orders": trail(10, 20)})
    cases = ({"topic": "orders", "is_plan": True}, {"topic": "orders"}, {"is_plan": True})
    assert [await here.tells("offsets 0 to 9 of orders-0", **each) for each in cases] == [True, False, False]
    assert "records were deleted" not in here.told


async def test_the_report_counts_users_and_acls_only_for_a_whole_cluster(here):
    lost = Controlled()
    credential = ScramCredential(salt=b"s", stored_key=b"k", server_key=b"k", iterations=4_096)
    lost.apply(*[SetScramCredential(user="ann", mechanism=each, credential=credential) for each in (1, 2)])
    lost.apply(*[AddAcl(acl=each) for each in ACLS])
    rights = {"credentials": lost.image.credentials, "acls": lost.image.acls}
    torn = {"bills": trail(0, 30, is_whole=False)}
    here.backup().add(1_000, topic("orders", partitions=2), "bills", trails=torn, **rights)

    whole = (await here.plan()).report
    counts = {"cluster_id": "lost-id", "time_ms": 1_000, "partitions": 3, "size_bytes": 500, "topics": 2}
    assert replace(whole, notes=()) == RestoreReport(users=1, acls=2, **counts)
    assert [each.split(":")[0] for each in whole.notes] == [
        "topics that lack their newest records",
        "users who return with their saved passwords",
        "ACLs that return",
    ]
    one = (await here.plan(topic="orders", configs=(("retention.ms", "-1"),))).report
    counts |= {"partitions": 2, "size_bytes": 200, "topics": 1}
    assert one == RestoreReport(notes=("the request sets the config retention.ms=-1",), **counts)
