"""Which ACLs and quotas follow a source, and which stay."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.commands import DeleteTopic, NoteCopiedRights, NoteOrigin, RemoveLink, SetIpRate, SetLink
from raftkafka.metadata.decide.link_rights import Differences, count_as_copies, follow_acls
from raftkafka.metadata.links import LINKS_MAX
from raftkafka.model.api.links import LinkState
from raftkafka.model.source_rights import SourceAcls
from raftkafka.services.links.controller.metadata import acl_quota_messages
from tests.unit.services.links.rights_site import DENIAL, OWN, SHARED, THEIRS, Site


@pytest.fixture
def east():
    site = Site("east", THEIRS, DENIAL)
    site.limit(100.0)
    return site


@pytest.fixture
def west(east):
    site = Site("west")
    site.follow(east)
    assert (site.acls, site.quota) == (east.acls, 100)
    return site


def test_what_the_source_revokes_goes_even_if_it_was_here_before():
    here, source = Site("here", OWN, SHARED), Site("source", SHARED, THEIRS)
    here.follow(source)
    assert (here.acls, here.told.extra) == ({OWN, SHARED, THEIRS}, [OWN])
    source.revoke(SHARED, THEIRS)
    here.follow(source)
    assert here.acls == {OWN}
    assert not here.image.origins


def test_an_acl_stays_while_another_source_has_it():
    here, sources = Site("here"), [Site(each, THEIRS) for each in "ab"]
    for each in sources:
        here.follow(each)
    for each, left in zip(sources, [{THEIRS}, set()], strict=True):
        each.revoke(THEIRS)
        here.follow(each)
        assert here.acls == left


@pytest.mark.parametrize("is_deleted", [False, True])
def test_locking_writers_out_at_the_source_leaves_a_promoted_topic_alone(is_deleted):
    here, source = Site("here"), Site("source", THEIRS)
    here.follow(source)
    here.promote_topic(source)
    if is_deleted:
        here.apply(DeleteTopic(topic_id=b"t" * 16))
        assert list(here.image.copied_rights["source"].topics) == ["t"]
    source.revoke(THEIRS)
    source.grant(DENIAL)
    here.follow(source)
    assert here.acls == {THEIRS}


def test_a_right_that_is_removed_at_the_standby_stays_away_but_a_denial_returns(east, west):
    west.revoke(THEIRS, DENIAL)
    west.follow(east)
    assert west.acls == {DENIAL}
    assert "removed here; do the same there" in acl_quota_messages.problems("ACL", west.told)[0]
    assert acl_quota_messages.problems("ACL", west.told)[0].endswith("allow 'User:theirs' write on topic 't'")
    for change in (east.revoke, east.grant):
        change(THEIRS)
        west.follow(east)
    assert THEIRS in west.acls


@pytest.mark.parametrize("committed", range(6))
def test_a_plan_that_is_committed_in_part_is_completed(east, committed):
    west = Site("west")
    west.apply(*west.plan(east)[:committed])
    west.follow(east)
    assert (west.acls, west.quota, len(west.image.origins)) == (east.acls, 100, 3)


@pytest.mark.parametrize("deletes_link", [False, True])
def test_a_site_that_returns_loses_what_was_revoked_meanwhile(east, west, deletes_link):
    east.grant(OWN)
    west.take_over(east, deletes_link=deletes_link)
    for change in (west.revoke, west.grant, west.revoke):
        change(THEIRS)
    west.limit(None)
    east.plan(west)
    assert (east.told.removed, east.told.extra) == ([THEIRS], [OWN])
    east.follow(west)
    assert (east.acls, east.quota) == ({OWN, DENIAL}, None)
    west.grant(THEIRS)
    west.limit(100.0)
    east.follow(west)
    assert (east.acls, east.quota) == ({OWN, THEIRS, DENIAL}, 100)


def test_the_acls_of_a_topic_that_was_promoted_alone_are_inherited(east, west):
    west.promote_topic(east)
    west.follow(east)
    west.revoke(THEIRS)
    east.follow(west)
    assert east.acls == {DENIAL}


def test_a_revocation_that_the_failover_has_lost_holds_and_reaches_the_other_site(east, west):
    east.revoke(THEIRS)
    east.limit(50.0)
    west.take_over(east)
    east.follow(west)
    assert (east.acls, east.told.withheld) == ({DENIAL}, [THEIRS])
    assert (east.quota, len(east.told_quotas.withheld)) == (50, 1)
    east.take_over(west)
    west.follow(east)
    assert (west.acls, west.quota) == ({DENIAL}, 50)
    assert not west.image.inherited_rights


def test_a_lost_revocation_holds_at_a_site_that_has_only_inherited_the_right(east, west):
    for here, source in [(west, east), (east, west)]:
        here.take_over(source)
        source.follow(here)
    west.take_over(east)
    east.follow(west)
    west.revoke(THEIRS)
    east.take_over(west)
    west.follow(east)
    assert (west.acls, west.told.withheld) == ({DENIAL}, [THEIRS])


def test_a_right_that_was_set_again_at_the_standby_does_not_undo_a_later_revocation(east, west):
    west.revoke(THEIRS)
    west.grant(THEIRS)
    west.limit(70.0)
    east.revoke(THEIRS)
    east.limit(None)
    west.apply(*count_as_copies(west.image, "east"))
    west.take_over(east)
    east.follow(west)
    assert (east.acls, east.told.withheld) == ({DENIAL}, [THEIRS])
    assert (east.quota, len(east.told_quotas.withheld)) == (None, 1)


def test_a_site_that_is_rebuilt_with_its_old_id_gets_all_rights(east, west):
    west.take_over(east)
    rebuilt = Site("east", founded_ms=2)
    rebuilt.follow(west)
    assert (rebuilt.acls, rebuilt.quota) == ({THEIRS, DENIAL}, 100)


def test_a_right_may_be_granted_again_at_a_site_that_has_inherited_nothing():
    east, west = Site("east", THEIRS), Site("west")
    west.follow(east)
    west.take_over(east)
    west.revoke(THEIRS)
    east.follow(west)
    east.take_over(west)
    east.grant(THEIRS)
    west.follow(east)
    assert west.acls == {THEIRS}
    east.follow(west)
    assert not east.image.inherited_rights


def test_an_earlier_promotion_shields_a_topic_until_the_source_has_taken_over(east, west):
    east.promote_topic(Site("earlier"))
    other = Site("other", SHARED)
    east.follow(other)
    assert SHARED not in east.acls
    west.take_over(east)
    west.revoke(THEIRS)
    east.follow(west)
    assert east.acls == {DENIAL}


def test_following_the_old_site_again_brings_no_revoked_right_back(east, west):
    west.take_over(east)
    west.revoke(THEIRS)
    west.follow(east)
    assert (west.acls, west.told.withheld) == ({DENIAL}, [THEIRS])


def test_a_link_that_was_never_promoted_gives_no_say_over_its_source(east, west):
    west.apply(RemoveLink(name="east"))
    west.revoke(THEIRS)
    east.follow(west)
    assert (east.acls, east.told.extra) == ({THEIRS, DENIAL}, [THEIRS])


def test_inherited_rights_outside_the_patterns_stay(east, west):
    west.take_over(east)
    west.revoke(THEIRS)
    east.follow(west, lambda _: False)
    assert THEIRS in east.acls
    assert east.told.extra == [THEIRS]


@pytest.mark.parametrize("has_looked", [False, True])
def test_two_links_do_not_undo_a_change(east, west, has_looked):
    if has_looked:
        east.follow(west)
    east.revoke(THEIRS, DENIAL)
    east.limit(200.0)
    for here, source in [(east, west), (west, east), (east, west)]:
        here.follow(source)
        assert (east.acls, east.quota) == (set(), 200)
    assert (west.acls, west.quota, east.told, east.told_quotas) == (set(), 200, Differences(), Differences())


def test_narrower_patterns_at_the_other_site_take_nothing_away(east, west):
    east.follow(west)
    west.follow(east, lambda _: False)
    east.follow(west)
    assert (west.acls, east.acls) == (set(), {THEIRS, DENIAL})


@pytest.mark.parametrize("first", [0, 1])
def test_two_links_from_before_the_upgrade_learn_their_origins(first):
    sites = east, west = Site("east", THEIRS), Site("west", THEIRS)
    # Below feature level 11, a link noted its rights without an origin.
    for site, other in (sites, sites[::-1]):
        site.link_to(other)
        site.apply(NoteCopiedRights(link=other.name, acls=(THEIRS,), are_copied=True))
    for at in (first, 1 - first):
        sites[at].follow(sites[1 - at])
    east.revoke(THEIRS)
    east.follow(west)
    west.follow(east)
    assert east.acls == west.acls == set()


def test_the_rate_of_an_address_has_an_origin_too(east, west):
    for rate in (5.0, 7.0, None):
        east.apply(SetIpRate(address="", rate=rate))
        east.follow(west)
        west.follow(east)
        assert east.image.ip_rates.get("") == west.image.ip_rates.get("") == rate


@pytest.mark.long
def test_only_so_many_sources_are_remembered():
    here = Site("here")
    for number in range(LINKS_MAX + 1):
        here.follow(source := Site(str(number), THEIRS))
        here.take_over(source)
    assert list(here.image.inherited_rights) == [str(each + 1) for each in range(LINKS_MAX)]


@pytest.mark.parametrize("has_topics", [False, True])
def test_a_promoted_link_that_was_not_deleted_keeps_no_revoked_right(east, west, has_topics):
    site = Site("north")
    west.take_over(east, deletes_link=False)
    if has_topics:
        west.promote_topic(east, name="other")
    site.follow(west)
    site.take_over(west)
    site.revoke(THEIRS)
    west.follow(site)
    assert west.acls == {DENIAL}


@pytest.mark.parametrize("has_topics", [False, True])
def test_a_promoted_link_keeps_what_another_source_drops_only_for_its_topics(east, west, has_topics):
    west.take_over(east, deletes_link=False)
    if has_topics:
        west.promote_topic(east, name="other")
    west.follow(north := Site("north", THEIRS, DENIAL))
    north.revoke(THEIRS)
    west.follow(north)
    assert (THEIRS in west.acls, west.told.extra) == (has_topics, [THEIRS] * has_topics)


def test_a_second_link_to_the_old_site_brings_no_revoked_right_back(east, west):
    west.apply(SetLink(link=replace(west.image.links["east"], name="first")))
    west.apply(NoteOrigin(link="first", acls=(THEIRS,)))
    west.apply(SetLink(link=replace(west.image.links["first"], state=LinkState.PROMOTED, epoch=1)))
    west.apply(RemoveLink(name="east"))
    west.revoke(THEIRS)
    west.follow(east)
    assert (west.acls, west.told.withheld) == ({DENIAL}, [THEIRS])


def test_a_check_names_the_acls_of_a_topic_that_was_once_promoted_here(east):
    east.promote_topic(Site("earlier"))
    told, theirs = Differences(), SourceAcls(cluster_id="west", inherited={THEIRS: None})
    list(follow_acls(east.image, "new", theirs, lambda _: True, told))
    assert (told.removed, told.extra) == ([THEIRS], [DENIAL])
