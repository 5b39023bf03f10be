"""The order, the limits and the refusals of the plans with which ACLs and quotas follow a source."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.commands import (
    AddAcl,
    AlterClientQuotas,
    NoteOrigin,
    RemoveAcl,
    SetIpRate,
    SetLink,
)
from raftkafka.metadata.decide import link_rights
from raftkafka.metadata.decide.link_rights import Differences, count_as_copies, follow_acls, follow_quotas
from raftkafka.metadata.image import QuotaEntity
from raftkafka.metadata.ip_rates import KEY
from raftkafka.metadata.links import address_subject, client_subject
from raftkafka.model.api.quotas import DescribedQuota, QuotaValue
from raftkafka.model.source_rights import SourceAcls, SourceQuotas
from tests.unit.services.links.rights_site import DENIAL, OWN, RATE, SHARED, THEIRS, Site

ANN, BOB = client_subject("ann", None), client_subject("bob", None)


def linked(*acls, **fields):
    """A site with a link to `east`, which has had nothing so far."""
    here = Site("west", *acls, **fields)
    here.follow(Site("east"))
    return here


def follow_told_acls(here, *acls, **fields):
    told = Differences()
    sets = {name: dict.fromkeys(each) for name, each in fields.items()}
    theirs = SourceAcls(cluster_id="east", acls=dict.fromkeys(acls), **sets)
    here.apply(*follow_acls(here.image, "east", theirs, lambda _: True, told))
    return told


def follow_told_quotas(here, quotas, **fields):
    told, sets = Differences(), {name: dict.fromkeys(each) for name, each in fields.items()}
    entries = [
        DescribedQuota(entity=subject, values=tuple([QuotaValue(key=key, value=each) for key, each in values.items()]))
        for subject, values in quotas.items()
    ]
    theirs = SourceQuotas(cluster_id="east", quotas=dict.fromkeys(entries), **sets)
    here.apply(*follow_quotas(here.image, "east", theirs, told))
    return told


def noted(here):
    rights = here.image.copied_rights.get("east")
    return set() if rights is None else {*rights.acls, *rights.quotas}


# ACLs


def test_denials_are_added_first_and_removed_last_and_each_right_is_noted_meanwhile():
    here, source = Site("west"), Site("east", THEIRS, DENIAL)
    source.limit(1.0)
    seen = []
    for _ in range(2):
        for command in here.plan(source):
            here.apply(command)
            assert here.acls | ({ANN} if here.quota else set()) <= noted(here)
            if isinstance(command, AddAcl | RemoveAcl):
                seen.append(here.acls)
        source.revoke(*source.acls)
        source.limit(None)
    assert (seen, noted(here)) == ([{DENIAL}, {DENIAL, THEIRS}, {DENIAL}, set()], set())


def test_an_acl_that_this_cluster_does_not_take_holds_back_no_other():
    here, invalid = linked(), replace(THEIRS, principal="")
    told = follow_told_acls(here, invalid, THEIRS)
    assert (here.acls, [each for each, _ in told.refused], noted(here)) == ({THEIRS}, [invalid], {THEIRS})


@pytest.mark.parametrize(("acls_max", "added"), [(3, {THEIRS, DENIAL}), (2, set())])
def test_new_acls_come_all_or_none_so_that_no_grant_comes_without_its_denial(monkeypatch, acls_max, added):
    monkeypatch.setattr(link_rights, "ACLS_MAX", acls_max)
    here = linked(SHARED)
    told = follow_told_acls(here, SHARED, THEIRS, DENIAL)
    assert (here.acls, noted(here)) == ({SHARED} | added,) * 2
    assert {each for each, _ in told.refused} == {THEIRS, DENIAL} - added


def test_many_rights_are_noted_in_several_commands(monkeypatch):
    monkeypatch.setattr(link_rights, "NOTED_PER_COMMAND", 2)
    plan = Site("west").plan(Site("east", OWN, SHARED, THEIRS))
    assert [each.acls for each in plan if isinstance(each, NoteOrigin)] == [(OWN, SHARED), (THEIRS,)]


def test_a_link_that_no_longer_copies_acls_keeps_none_that_another_source_revokes():
    here, sources = Site("here"), [Site(each, THEIRS) for each in "ab"]
    for each in sources:
        here.follow(each)
    link = here.image.links["a"]
    here.apply(SetLink(link=replace(link, settings=replace(link.settings, copies_acls=False), epoch=1)))
    sources[1].revoke(THEIRS)
    here.follow(sources[1])
    assert here.acls == set()


def test_a_forced_promotion_changes_no_origin_and_gives_none_to_a_right_that_is_gone():
    here, source = Site("west"), Site("east", THEIRS)
    source.limit(1.0)
    here.follow(source)
    assert list(count_as_copies(here.image, "east")) == []
    here.revoke(THEIRS)
    here.limit(None)
    assert list(count_as_copies(here.image, "east")) == []


def test_an_origin_learns_when_its_source_was_founded():
    here = linked()
    follow_told_acls(here, THEIRS)
    assert here.image.origins == {THEIRS: "east"}
    here.follow(Site("east", THEIRS, founded_ms=7))
    assert here.image.origins == {THEIRS: "east@7"}


def test_what_a_promotion_has_inherited_withholds_no_other_acl():
    here, source = Site("west"), Site("east", SHARED)
    here.follow(source)
    here.take_over(source)
    source.grant(THEIRS)
    here.follow(source)
    assert here.acls == {SHARED, THEIRS}


def test_a_promoted_link_protects_only_its_own_acls():
    here, earlier, source = Site("west"), Site("earlier", SHARED), Site("east", THEIRS)
    for each in (earlier, source):
        here.follow(each)
    here.take_over(earlier, deletes_link=False)
    here.promote_topic(earlier, name="other")
    source.revoke(THEIRS)
    here.follow(source)
    assert here.acls == {SHARED}


def test_an_own_acl_outside_the_patterns_is_not_extra():
    here = Site("west", OWN)
    here.follow(Site("east"), lambda _: False)
    assert (here.acls, here.told) == ({OWN}, Differences())


@pytest.mark.parametrize("is_selected", [False, True], ids=["outside the patterns", "extra"])
def test_an_inherited_acl_that_a_new_link_does_not_settle_is_still_remembered(is_selected):
    here, source = Site("west"), Site("east", THEIRS)
    here.follow(source)
    here.take_over(source)
    source.revoke(THEIRS)
    here.follow(source, lambda _: is_selected)
    here.revoke(THEIRS)
    source.grant(THEIRS)
    here.follow(source)
    assert (here.acls, here.told.withheld) == (set(), [THEIRS])


# Quotas


def test_the_rate_of_each_address_follows_on_its_own():
    here, source = Site("west"), Site("east")
    for address, rate in (("", 5.0), ("10.0.0.1", 5.0), ("10.0.0.1", None)):
        source.apply(SetIpRate(address=address, rate=rate))
        here.follow(source)
        assert here.image.ip_rates == source.image.ip_rates
    here.apply(SetIpRate(address="", rate=None))
    assert follow_told_quotas(here, {}) == Differences()


def test_an_address_together_with_a_user_is_refused_even_if_the_address_has_that_rate():
    here, mixed = linked(), (*address_subject(""), *ANN)
    here.apply(SetIpRate(address="", rate=5.0))
    assert [each for each, _ in follow_told_quotas(here, {mixed: {KEY: 5.0}}).refused] == [mixed]


def test_the_quotas_of_an_entity_are_replaced_and_one_that_is_refused_holds_back_no_other():
    here = linked()
    here.apply(AlterClientQuotas(user="ann", client_id=None, quotas={RATE: 1.0, "request_percentage": 5.0}))
    foreign = (replace(BOB[0], entity_type="tenant"),)
    told = follow_told_quotas(here, {ANN: {"unknown": 1.0, RATE: 2.0}, BOB: {"unknown": 1.0}, foreign: {RATE: 1.0}})
    assert (here.image.client_quotas, noted(here)) == ({QuotaEntity("ann", None): {RATE: 2.0}}, {ANN})
    assert [(each, bool(why)) for each, why in told.refused] == [(ANN, True), (BOB, True), (foreign, True)]


def test_the_quota_of_a_name_that_no_new_user_may_have_is_copied():
    here = linked()
    told = follow_told_quotas(here, {client_subject("User:ann", None): {RATE: 2.0}})
    assert (here.image.client_quotas, told.refused) == ({QuotaEntity("User:ann", None): {RATE: 2.0}}, [])


def test_a_mutation_rate_is_copied():
    here, theirs = linked(), {"controller_mutation_rate": 0.5, RATE: 2.0}
    told = follow_told_quotas(here, {ANN: theirs})
    assert here.image.client_quotas == {QuotaEntity("ann", None): theirs}
    assert told.refused == []


def test_a_quota_that_the_source_drops_is_named_as_removed_and_an_own_one_as_extra():
    here = linked()
    here.limit(1.0)
    here.apply(SetIpRate(address="10.0.0.1", rate=5.0))
    own = address_subject("10.0.0.1")
    assert follow_told_quotas(here, {ANN: {RATE: 1.0}, BOB: {RATE: 1.0}}) == Differences(extra=[own])
    assert set(here.image.origins) == {ANN, BOB}
    here.apply(AlterClientQuotas(user="bob", client_id=None, quotas={RATE: None}))
    assert (follow_told_quotas(here, {}), here.quota) == (Differences(removed=[ANN], extra=[own]), None)


@pytest.mark.parametrize(("is_promoted", "extra"), [(False, []), (True, [ANN])])
def test_a_quota_that_another_link_follows_is_not_extra(is_promoted, extra):
    here, other = linked(), Site("north")
    other.limit(1.0)
    here.follow(other)
    if is_promoted:
        here.take_over(other, deletes_link=False)
    assert follow_told_quotas(here, {}).extra == extra


@pytest.mark.parametrize("rate", [None, 1.0, 2.0])
@pytest.mark.parametrize("inherited", [(), (ANN,)])
def test_a_quota_that_the_source_has_copied_from_here_is_the_link_s_only_once_the_source_has_inherited_it(
    rate, inherited
):
    here = linked()
    here.limit(rate)
    told = follow_told_quotas(here, {ANN: {RATE: 1.0}}, copies=[ANN], inherited=inherited)
    assert (here.quota, told.withheld, noted(here)) == (rate, [ANN] * (rate != 1), set(inherited))
    assert set(here.image.origins) == set(inherited if rate == 1 else ())


def test_an_inherited_quota_that_the_source_has_removed_goes_here_too():
    here = linked()
    here.limit(1.0)
    assert (follow_told_quotas(here, {}, inherited=[ANN], copies=[ANN]), here.quota) == (
        Differences(removed=[ANN]),
        None,
    )


def test_an_inherited_quota_is_remembered_only_while_it_is_here_and_the_source_says_nothing_of_it():
    for rate, quotas, inherited, is_remembered in [
        (1.0, {}, (), True),
        (None, {}, (), False),
        (1.0, {ANN: {RATE: 1.0}}, (), False),
        (1.0, {}, (ANN,), False),
    ]:
        here, source = Site("west"), Site("east")
        source.limit(1.0)
        here.follow(source)
        here.take_over(source)
        here.limit(rate)
        here.plan(source)
        follow_told_quotas(here, quotas, inherited=inherited)
        former = here.image.inherited_rights.get("east")
        assert (former is not None and ANN in former.quotas) == is_remembered, (rate, quotas, inherited)
