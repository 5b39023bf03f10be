"""The changes that a file asks of a cluster, their order, and the options that they need."""

from __future__ import annotations

from pathlib import Path

import pytest

from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.contents import User
from raftkafka.operations.cluster_file.execution import batches
from raftkafka.operations.cluster_file.passwords import Passwords
from raftkafka.operations.cluster_file.plan.changes import Guard
from raftkafka.operations.cluster_file.plan.whole import plan_of
from raftkafka.operations.cluster_file.reading import read
from raftkafka.operations.cluster_file.state import State
from raftkafka.settings.topics.retention import why_shorter

DEFAULTS = {
    "log.retention.ms": "1000",
    "log.retention.bytes": "-1",
    "log.local.retention.ms": "-2",
    "log.local.retention.bytes": "-2",
    "log.cleanup.policy": "delete",
    "log.cleaner.delete.retention.ms": "1000",
    "log.cleaner.min.compaction.lag.ms": "0",
    "super.users": "User:root; User:CN=root",
}
OPEN = {"allow.everyone.if.no.acl.found": "true"}
BOTH = "{mechanisms: {SCRAM-SHA-256: 4096, SCRAM-SHA-512: 4096}}"


def planned(before, after, *, user="root", settings=None, held=None, **options):
    existing, wanted = [read(f"{each}\nversion: 1".encode()) for each in (before, after)]
    state = State(contents=existing, held=held or {})
    passwords = Passwords(base=Path(), directory=None, environment={"P": "secret"})
    brokers = {1: DEFAULTS | (settings or {})}
    return plan_of(wanted, state, brokers, Operator(user=user), password_of=passwords.of, **options)


def needs(plan):
    assert not plan.mistakes
    return {guard for each in plan.changes for guard in each.needs}


def acls(*entries):
    """Each entry is `USER allow|deny OPERATION KIND NAME [HOST]`."""
    form = "{{principal: 'User:{}', {}: {}, {}: '{}', host: '{}'}}"
    return f"acls: [{', '.join([form.format(*each.split(), '*') for each in entries])}]"


def configs(text):
    return dict([each.split("=") for each in text.split()])


@pytest.mark.parametrize(
    ("before", "after", "is_shorter"),
    [
        ("retention.ms=5", "retention.ms=4", True),
        ("retention.ms=9", "retention.ms=10", False),
        ("retention.ms=-1", "retention.ms=9223372036854775807", True),
        ("retention.ms=5", "retention.ms=-1", False),
        ("retention.ms=1001", "", True),
        ("retention.ms=1000", "", False),
        ("", "retention.ms=999", True),
        ("", "retention.bytes=1000000000000", True),
        ("retention.bytes=5", "", False),
        ("", "local.retention.ms=999", True),
        ("local.retention.ms=5", "local.retention.ms=-2", False),
        ("retention.bytes=9", "retention.bytes=9 local.retention.bytes=8", True),
        ("", "delete.retention.ms=0", True),
        ("min.compaction.lag.ms=1", "", True),
        ("cleanup.policy=compact", "", True),
        ("", "cleanup.policy=compact", True),
        ("cleanup.policy=", "cleanup.policy=delete", True),
        ("cleanup.policy=compact", "cleanup.policy=compact,delete", True),
        ("cleanup.policy=compact,delete", "cleanup.policy=compact", False),
        ("remote.storage.enable=true", "remote.log.delete.on.disable=true", True),
        ("", "remote.storage.enable=true segment.ms=1", False),
    ],
)
def test_a_shorter_retention_in_any_form(before, after, is_shorter):
    assert (why_shorter(configs(before), configs(after), {1: DEFAULTS}) is not None) is is_shorter


def test_the_default_of_every_broker_counts():
    own, longer = configs("retention.ms=500"), configs("retention.ms=600")
    shorter = {1: DEFAULTS, 2: DEFAULTS | {"log.retention.ms": "7"}}
    assert why_shorter(own, {}, shorter) == "retention.ms goes from 500 to 7, the default of broker 2"
    silent = {1: DEFAULTS, 2: None}
    assert "broker 2, which does not answer" in why_shorter(own, {}, silent)
    assert why_shorter({}, configs("retention.ms=5000"), silent)
    assert why_shorter(own, longer, silent) is None


@pytest.mark.parametrize(
    ("before", "after", "guard"),
    [
        ("topics: {t: {}}", "topics: {}", Guard.TOPIC_DELETION),
        ("groups: {g: {configs: {share.record.lock.duration.ms: 20000}}}", "groups: {}", Guard.DELETION),
        (f"users: {{u: {BOTH}}}", "users: {}", Guard.DELETION),
        ("quotas: [{user: u, request_percentage: 1}]", "quotas: []", Guard.DELETION),
        ("groups: {g: {configs: {share.record.lock.duration.ms: 20000}}}", "groups: {g: {}}", Guard.DELETION),
        (f"users: {{u: {BOTH}}}", "users: {u: {mechanisms: {SCRAM-SHA-512: 4096}}}", Guard.DELETION),
        (
            "quotas: [{user: u, request_percentage: 1, consumer_byte_rate: 2}]",
            "quotas: [{user: u, request_percentage: 1}]",
            Guard.DELETION,
        ),
        ("topics: {t: {configs: {retention.ms: 5000}}}", "topics: {t: {}}", Guard.SHORTER_RETENTION),
        (acls("u allow read topic t"), acls(), Guard.DELETION),
        (acls("u deny read topic t"), acls(), Guard.REMOVED_DENIAL),
    ],
)
def test_what_is_unlisted_needs_an_option_or_stays(before, after, guard):
    assert needs(planned(before, after)) == {guard}
    assert not planned(before, after, keeps_unlisted=True).changes
    assert not planned(before, "").changes
    assert not planned(before, before).changes


@pytest.mark.parametrize(
    ("form", "listed", "unlisted"),
    [
        ("topics: {t: {configs: {%s}}}", "segment.ms", "max.message.bytes"),
        ("groups: {g: {configs: {%s}}}", "share.retry.backoff.ms", "consumer.session.timeout.ms"),
        ("quotas: [{user: u, %s}]", "producer_byte_rate", "consumer_byte_rate"),
    ],
)
def test_a_listed_key_changes_while_an_unlisted_one_is_kept(form, listed, unlisted):
    before, after = form % f"{listed}: 1, {unlisted}: 50000", form % f"{listed}: 2"
    plan = planned(before, after, keeps_unlisted=True)
    assert ([each.details for each in plan.changes], plan.kept, needs(plan)) == ([(f"~ {listed}: 1 -> 2",)], 1, set())
    assert f"- {unlisted}: 50000" in planned(before, after).changes[0].details


def test_the_last_acl_of_a_resource_is_a_denial_in_an_open_cluster():
    before = acls("u allow read topic t", "v allow read topic t")
    assert needs(planned(before, acls("v allow read topic t"), settings=OPEN)) == {Guard.DELETION}
    assert needs(planned(before, acls(), settings=OPEN)) == {Guard.DELETION, Guard.REMOVED_DENIAL}


def test_other_spellings_and_configs_without_effect_change_nothing():
    before = "topics: {t: {configs: {retention.ms: 5, preallocate: true}}}"
    plan = planned(before, "topics: {t: {configs: {retention.ms: +5, preallocate: True, compression.lz4.level: 3}}}")
    assert plan.changes == []
    assert plan.notes == [
        "compression.lz4.level has no effect and is not stored",
        "preallocate has no effect: segments grow as they are written",
    ]


def test_fewer_partitions_and_another_replication_factor_are_mistakes():
    form = "topics:\n t:\n  partitions: {}\n  replication-factor: {}"
    assert [each.line for each in planned(form.format(2, 3), form.format(1, 2)).mistakes] == [3, 4]


def test_a_schedule_is_deleted_before_its_target_or_named_as_emptied():
    later = "t-later: {configs: {schedule.target.topic: t}}"
    before = f"topics: {{t: {{}}, {later}}}"
    both = planned(before, "topics: {}")
    assert ([each.row for each in both.in_order()], both.notes) == (["t-later", "t"], [])
    (note,) = planned(before, f"topics: {{{later}}}").notes
    assert note == "deleting topic t also deletes the records that wait in its schedule t-later"


def test_held_topics_and_schemas_stay():
    before, held = "topics: {t: {partitions: 1}, _schemas: {}}", {"t": "it is being restored"}
    assert not planned(before, "topics: {}", held=held).changes
    ((_, text),) = planned(before, "topics: {t: {partitions: 2}}", held=held).mistakes
    assert text.endswith("because it is being restored")


@pytest.mark.parametrize(
    ("before", "after", "settings", "words"),
    [
        ("", acls("u deny read topic t"), {}, "would not enforce"),
        (acls(), acls("u deny read topic t*"), {}, "PREFIXED"),
        (acls(), acls("u deny read topic t example.org"), {}, "not an IP address"),
        ("topics: {t: {}}", "topics: {}", {"delete.topic.enable": "false"}, "delete no topics"),
        ("topics: {}", "topics: {a: {partitions: 60000}, b: {partitions: 60000}}", {}, "at most 100000"),
        ("users: {}", "users: {u: {}}", {}, "--password-dir"),
        ("users: {}", "users: {u: {password-env: UNSET}}", {}, "UNSET is not set"),
    ],
)
def test_mistakes_that_depend_on_the_cluster(before, after, settings, words):
    ((_, text),) = planned(before, after, settings=settings).mistakes
    assert words in text


def test_a_star_within_a_name_gets_a_warning():
    plan = planned(acls(), acls("* deny read group app*", "app* deny read group *"))
    assert plan.notes == ["line 1: the * in 'app*' is no wildcard", "line 1: the * in 'User:app*' is no wildcard"]


def test_denials_come_first_and_go_last():
    before = f"topics: {{old: {{}}}}\nusers: {{x: {BOTH}}}\n" + acls("x deny read topic a", "x allow read topic *")
    after = "topics: {new: {}}\nusers: {y: {password-env: P}}\n" + acls("y allow read topic *", "y deny read topic a")
    assert [each.text.partition(" (")[0] for each in planned(before, after).in_order()] == [
        "+ acl User:y may not read topic a",
        "+ acl User:y may read topic *",
        "- acl User:x may read topic *",
        "- user x",
        "- acl User:x may not read topic a",
        "+ topic new",
        "+ user y",
        "- topic old",
    ]


def test_a_password_is_set_only_for_a_new_credential_or_on_request():
    before, after = f"users: {{u: {BOTH}}}", "users: {u: {password-env: P}}"
    assert not planned(before, after).changes
    (change,) = planned(before, after, resets=["u"]).changes
    assert (change.row.password, len(change.row.written), "secret" in repr(change)) == ("secret", 2, False)
    assert planned(before, after, resets=["v"]).mistakes
    (change,) = planned(before, "users: {u: {mechanisms: {SCRAM-SHA-512: 4096}}}").changes
    assert (change.row.written, list(change.needs)) == ({}, [Guard.DELETION])


ADMIN = ("ops allow all cluster true", "ops allow all topic *")


@pytest.mark.parametrize(
    ("user", "before", "after", "settings", "locks_out"),
    [
        ("ops", ADMIN, ADMIN[1:], {}, True),
        ("ops", ADMIN, ADMIN[:1], {}, True),
        ("ops", ADMIN, (*ADMIN, "* deny alter cluster true"), {}, True),
        ("ops", ADMIN, (*ADMIN, "* deny all topic t"), {}, True),
        ("ops", ADMIN, (*ADMIN, "ops deny all cluster true 10.0.0.0/8"), {}, True),
        ("ops", ADMIN, (*ADMIN, "* deny read topic t"), {}, False),
        ("ops", (*ADMIN, "old allow all cluster true"), ADMIN, {}, False),
        ("ops", (), ("app allow describe cluster true",), OPEN, True),
        ("ops", (), ("app allow describe cluster true", *ADMIN), OPEN, False),
        ("root", ADMIN, (), {}, False),
        (None, ADMIN, ADMIN[1:], {}, True),
        (None, (*ADMIN, "app allow describe cluster true"), ADMIN, {}, False),
    ],
)
def test_an_operator_does_not_lock_itself_out_unasked(user, before, after, settings, locks_out):
    before, after = [f"topics: {{t: {{}}}}\n{acls(*each)}" for each in (before, after)]
    assert (Guard.LOCKOUT in needs(planned(before, after, user=user, settings=settings))) is locks_out


def test_an_operator_that_leaves_loses_its_rights_in_the_last_request():
    before = f"users: {{ops: {BOTH}}}\n" + acls(*ADMIN, "ops deny read topic t")
    after = "users: {new: {password-env: P}}\n" + acls("new allow all cluster true")
    requests = list(batches(planned(before, after, user="ops").in_order()))
    assert [[each.text[:6] for each in batch] for batch in requests] == [
        ["+ acl "],
        ["+ user"],
        ["- user"],
        ["- acl "] * 3,
    ]
    assert Guard.LOCKOUT in requests[2][0].needs
    assert "may not" in requests[3][-1].text


def test_a_missing_right_to_delete_is_found_in_advance():
    before = "topics: {t: {}}\n" + acls("ops allow describe cluster true", "ops allow describe topic *")
    ((_, text),) = planned(before, "topics: {}", user="ops").mistakes
    assert "may not delete" in text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_password_files(tmp_path, encoding):
    (tmp_path / "u").write_bytes("pä ss \r\nmore".encode(encoding))
    (tmp_path / "empty").write_bytes("\r\n".encode(encoding))
    passwords = Passwords(base=tmp_path, directory=tmp_path, environment={})
    assert (
        passwords.of("u", User(mechanisms={})) == passwords.of("v", User(mechanisms={}, password_file="u")) == "pä ss "
    )
    for name, words in (("empty", "is empty"), ("missing", "No such file"), ("../u", "can have this name")):
        with pytest.raises(ValueError, match=words):
            passwords.of(name, User(mechanisms={}))


LETTERS = "groups: {g: {configs: {errors.deadletterqueue.topic.name: '%s'}}}"


@pytest.mark.parametrize(
    ("after", "mistake"),
    [
        ("users: {'rita ': {password-env: P}}", "begins or ends with a space"),
        (acls("User:bob deny read topic t"), "is a principal"),
        (LETTERS % "dlq.a b", "is illegal"),
        (LETTERS % "dlq.g" + "\ntopics: {dlq.g: {}}", "lacks the config"),
    ],
)
def test_a_look_alike_or_an_unsuitable_topic_for_letters_is_a_mistake(after, mistake):
    (found,) = planned("users: {}\nacls: []", after).mistakes
    assert mistake in found.text
