"""A file with a scope owns its items and no others, and a comparison reports drift instead of refusing it."""

from __future__ import annotations

import re

import pytest

from raftkafka.model.api.scopes import SECTIONS
from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.contents import MistakesError
from raftkafka.operations.cluster_file.plan.changes import Guard
from raftkafka.operations.cluster_file.plan.whole import plan_of
from raftkafka.operations.cluster_file.reading import read, scope_of
from raftkafka.operations.cluster_file.scope import in_all_sections, why_not_prefix
from raftkafka.operations.cluster_file.state import State
from raftkafka.operations.cluster_file.stored_scopes import updates
from raftkafka.operations.cluster_file.writing import write
from tests.support.paths import ROOT

OPEN = {"allow.everyone.if.no.acl.found": "true"}
USER = "{mechanisms: {SCRAM-SHA-512: 4096}}"
SHOP = "scope: {prefixes: [shop.]}\n"
NOTHING = "topics: {}\ngroups: {}\nusers: {}\nacls: []\nquotas: []"
SCOPES = {
    "shop": SHOP,
    "kafka": "scope: {prefixes: [kafka-, '1']}\n",
    "rest": "scope: {prefixes: '', except: [shop., kafka-, '1']}\n",
}


def no_password(name, user):
    raise ValueError("there is none")


def planned(before, after, *, user="root", settings=None, held=None, **options):
    existing, wanted = [read(f"{each}\nversion: 1".encode()) for each in (before, after)]
    state = State(contents=existing, held=held or {})
    brokers = {1: {"super.users": "User:root"} | (settings or {})}
    return plan_of(wanted, state, brokers, Operator(user=user), password_of=no_password, **options)


def needs(plan):
    assert not plan.mistakes
    return {guard for each in plan.changes for guard in each.needs}


def acls(*entries):
    """Each entry is `USER allow|deny OPERATION KIND NAME`."""
    form = "{{principal: 'User:{}', {}: {}, {}: '{}'}}"
    return f"acls: [{', '.join([form.format(*each.split()) for each in entries])}]"


def acl(resource, principal="kafka-app"):
    return f"acls: [{{principal: 'User:{principal}', allow: [all], {resource}}}]"


def quota(entity):
    return f"quotas: [{{{entity}, request_percentage: 50}}]"


def mistakes(text):
    with pytest.raises(MistakesError) as caught:
        read(f"{text}\nversion: 1".encode())
    return caught.value.mistakes


@pytest.mark.parametrize(
    ("entry", "owner"),
    [
        ("topics: {shop.t: {}}", "shop"),
        ("topics: {shopping: {}}", "rest"),
        ("groups: {shop.g: {configs: {share.record.lock.duration.ms: 20000}}}", "shop"),
        (f"users: {{kafka-app: {USER}}}", "kafka"),
        (acl("topic: shop.t"), "shop"),
        (acl("topic: shop.t", "*"), "shop"),
        (acl("group: shop., prefixed: true"), "shop"),
        (acl("transactional-id: shop.x"), "shop"),
        (acl("subject: shop.t-value"), "shop"),
        (acl("topic: shop, prefixed: true", "shop.app"), "rest"),
        (acl("topic: '*'", "shop.app"), "rest"),
        (acl("subject: '*'"), "rest"),
        (acl("cluster: kafka-cluster"), "rest"),
        (quota("user: shop.app, client-id: kafka-x"), "shop"),
        (quota("default-user: true, client-id: kafka-x"), "kafka"),
        (quota("default-user: true"), "rest"),
        ("quotas: [{ip: 192.0.2.1, connection_creation_rate: 9}]", "rest"),
    ],
)
def test_exactly_one_of_several_files_may_list_an_item_and_only_that_one_deletes_it(entry, owner):
    for name, scope in SCOPES.items():
        deletions = planned(entry, scope + NOTHING).changes
        exported = read(f"{entry}\nversion: 1".encode()).within(scope_of(f"{scope}version: 1".encode()))
        assert [each.text[0] for each in deletions] == (["-"] if name == owner else [])
        assert any(getattr(exported, section) for section in SECTIONS) is (name == owner)
        if name == owner:
            assert deletions[0].needs
            assert not planned(entry, scope + entry).changes
        else:
            [(line, text)] = mistakes(scope + entry)
            assert (line, "outside the scope" in text) == (2, True)


def test_the_longest_prefix_decides_in_each_section():
    text = "scope: {prefixes: {topics: [a, a-b-out, c], users: u}, except: {topics: [a-b-, c]}}\nversion: 1"
    scope = scope_of(text.encode())
    assert scope.among("topics", ["a", "a-b-changelog", "a-b-output", "c1", "u"]) == ["a", "a-b-output"]
    assert (scope.among("users", ["a", "u"]), scope.among("groups", ["a", "u", ""])) == (["u"], [])


@pytest.mark.parametrize(
    ("scope", "said"),
    [
        ("", "needs prefixes"),
        ("{prefixes: []}", "needs prefixes"),
        ("{except: [a]}", "needs prefixes"),
        ("[a]", "`key: value`"),
        ("{prefix: a}", "did you mean prefixes?"),
        ("{prefixes: a, except: {topic: b}}", "did you mean topics?"),
        ("{prefixes: a, except: ['a-*']}", 'write "a-"'),
        ("{prefixes: a, except: }", "has no value"),
        ("{prefixes: [[a]]}", "single value"),
    ],
)
def test_a_wrong_scope_is_one_mistake(scope, said):
    [(line, text)] = mistakes(f"scope: {scope}\ntopics: {{t: {{}}}}")
    assert (line, said in text) == (1, True), text
    with pytest.raises(MistakesError):
        scope_of(f"scope: {scope}\nversion: 1".encode())


def test_a_scope_is_written_as_it_was_read():
    page = (ROOT / "docs/operations/cluster-file.md").read_text(encoding="utf-8")
    sample = re.search(r"```\w*\n(scope:.*?)```", page, re.DOTALL)[1]
    for text in (sample, *[f"{each}version: 1" for each in SCOPES.values()]):
        contents = read(text.encode())
        again = read(write(contents).encode())
        assert (again.scope, again.topics) == (contents.scope, contents.topics)
    assert "scope" not in write(read(b"version: 1"))


def test_a_password_outside_the_scope_cannot_be_reset():
    assert planned(f"users: {{other: {USER}}}", SHOP + "users: {}", resets=["other"]).mistakes


def test_the_last_acl_of_a_resource_is_judged_by_the_whole_cluster():
    own, wide = "u allow read topic shop.t", "v allow read topic *"
    assert needs(planned(acls(own), SHOP + acls(), settings=OPEN)) == {Guard.DELETION, Guard.REMOVED_DENIAL}
    assert needs(planned(acls(own, wide), SHOP + acls(), settings=OPEN)) == {Guard.DELETION}


def test_a_lockout_is_judged_by_the_whole_cluster():
    cluster, own = "me allow all cluster kafka-cluster", "me allow all topic shop.t"
    after = SHOP + "topics: {shop.t: {}}\n" + acls()
    before = "topics: {shop.t: {}}\n"
    assert Guard.LOCKOUT in needs(planned(before + acls(cluster, own), after, user="me"))
    assert needs(planned(before + acls(cluster, own, "me allow all topic *"), after, user="me")) == {Guard.DELETION}


@pytest.mark.parametrize(
    ("topic", "held"),
    [("partitions: 1", {}), ("replication-factor: 1", {}), ("partitions: 3", {"t": "link l mirrors it"})],
)
def test_a_difference_that_no_run_removes_is_drift_for_a_comparison(topic, held):
    files = "topics: {t: {partitions: 2, replication-factor: 3}}", f"topics: {{t: {{{topic}}}}}"
    compared = planned(*files, held=held, only_compares=True)
    assert (compared.has_drifted, compared.mistakes) == (True, [])
    assert compared.conflicts == planned(*files, held=held).mistakes


def test_a_comparison_needs_no_password_and_no_right_to_change():
    before = "topics: {t: {}}\n" + acls("ci allow describe cluster kafka-cluster")
    files, settings = (before, "topics: {}\nusers: {new: {}}"), {"delete.topic.enable": "false"}
    assert len(planned(*files, user="ci", settings=settings).mistakes) == 3
    compared = planned(*files, user="ci", settings=settings, only_compares=True)
    assert ([each.text for each in compared.in_order()], compared.mistakes) == (["+ user new", "- topic t"], [])


def test_a_list_without_brackets_is_no_prefix():
    assert "[shop.totals-, dlq.]" in why_not_prefix("shop.totals-, dlq.")
    assert why_not_prefix("OU=shop,CN=") is None


SCHEDULED = "topics: {shop.mails: {}, __schedule.shop.mails: {configs: {schedule.target.topic: shop.mails}}}"


@pytest.mark.parametrize("topics", ["{shop.mails: {}}", "{shop.mails: {}, __schedule.shop.mails: {}}"])
@pytest.mark.parametrize("scope", ["", SHOP])
def test_the_schedule_of_a_listed_topic_is_no_drift(scope, topics):
    plan = planned(SCHEDULED, f"{scope}topics: {topics}")
    assert (plan.changes, plan.mistakes) == ([], [])


@pytest.mark.parametrize(("shape", "changes"), [("", 0), ("replication-factor: 1, ", 1)])
def test_the_limits_that_a_schedule_has_inherited_are_no_drift(shape, changes):
    before = "topics: {later: {replication-factor: 1, configs: {schedule.target.topic: t, min.insync.replicas: 1}}}"
    plan = planned(before, "topics: {later: {" + shape + "configs: {schedule.target.topic: t}}}")
    assert len(plan.changes) == changes


def test_a_schedule_is_in_the_scope_of_its_target():
    scopes = {name: read(f"{text}version: 1".encode()).scope for name, text in SCOPES.items()}
    assert [name for name, each in scopes.items() if each.holds("topics", "__schedule.shop.mails")] == ["shop"]


PAY = in_all_sections(["shop.", "shop.pay."])


@pytest.mark.parametrize(
    ("item", "none"),
    [
        ("topics: {shop.pay.in: {}}", "topics: {}"),
        ("topics: {__schedule.shop.pay.in: {}}", "topics: {}"),
        ("groups: {shop.pay.app: {configs: {consumer.session.timeout.ms: 50000}}}", "groups: {}"),
        (f"users: {{shop.pay.app: {USER}}}", "users: {}"),
        ("acls: [{principal: 'User:a', allow: read, topic: shop.pay., prefixed: true}]", "acls: []"),
        ("acls: [{principal: 'User:a', deny: read, topic: shop.pay.in}]", "acls: []"),
        ("quotas: [{user: shop.pay.app, producer_byte_rate: 1}]", "quotas: []"),
    ],
)
def test_a_file_does_not_delete_in_a_longer_prefix_of_another_file(item, none):
    def outcome(scope, **options):
        plan = planned(item, f"{scope}\n{none}", **{"stored": PAY} | options)
        return len(plan.changes), ["scope shop.pay., and" in text for _, text in [*plan.mistakes, *plan.conflicts]]

    for outer in ("scope: {prefixes: shop.}", ""):
        assert outcome(outer) == outcome(outer, only_compares=True) == (0, [True])
        assert outcome(outer, keeps_unlisted=True) == (0, [])
        assert outcome(outer, stored=in_all_sections(["shop.payroll."])) == (1, [])
    assert outcome("scope: {prefixes: shop., except: shop.pay.}") == (0, [])
    assert outcome("scope: {prefixes: shop.pay.}") == outcome("scope: {prefixes: [shop., shop.pay.]}") == (1, [])


def test_a_prefix_counts_only_in_its_section_and_only_for_deletions():
    outer = "scope: {prefixes: shop.}\n"
    assert planned("topics: {shop.pay.in: {}}", outer + "topics: {}", stored={"users": ("shop.pay.",)}).changes
    assert planned("topics: {}", outer + "topics: {shop.pay.in: {}}", stored=PAY).changes


@pytest.mark.parametrize(
    ("scope", "expected"),
    [
        ("{prefixes: ''}", {}),
        ("{prefixes: shop.}", {}),
        ("{prefixes: a.}", {"a.": (["topics", "acls"], [])}),
        ("{prefixes: {acls: a., users: b.}}", {"a.": (["acls"], [])}),
        ("{prefixes: [shop., shop.pay.]}", {"shop.pay.": ([], ["topics", "acls"])}),
        ("{prefixes: [shop., shop.new.]}", {}),
        ("{prefixes: [shop., shop.pay.], except: shop.p}", {}),
    ],
)
def test_a_run_stores_the_prefixes_of_its_sections_and_releases_those_that_it_takes_over(scope, expected):
    assert updates(read(f"{{scope: {scope}, topics: {{}}, acls: [], version: 1}}".encode()), PAY) == expected
