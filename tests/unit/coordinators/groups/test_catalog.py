"""Regex subscriptions: what is refused, and how the cache follows the topics. RE2/J is the judge of the syntax in
tests/conformance/test_regexes.py.
"""

import random
import re
import subprocess
import sys
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.groups import catalog as module
from raftkafka.coordinators.groups.catalog import TopicCatalog
from raftkafka.coordinators.groups.regexes import compile_regex
from raftkafka.metadata.changes import Changes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import PAUSE, pause


def image_of(names):
    by_name = {name: SimpleNamespace(name=name, configs={}) for name in names}
    return SimpleNamespace(
        topic_ids={name: name.encode() for name in names},
        topics={name.encode(): topic for name, topic in by_name.items()},
        topic_by_name=by_name.get,
        topic_index=lambda: SimpleNamespace(partition_count=len(names)),
    )


def toggle(catalog, *names):
    """Create the topics that do not exist, and delete the others."""
    before, after = catalog.image.topics.keys(), image_of(set(catalog.image.topic_ids) ^ set(names))
    catalog.follow(after, Changes(topics_created=after.topics - before, topics_deleted=before - after.topics.keys()))


@pytest.fixture
def checked(monkeypatch):
    """The names that RE2 has been asked about."""
    names = []

    def counting(regex):
        real = compile_regex(regex)
        return real._replace(fullmatch=lambda name: names.append(name) or real.fullmatch(name))

    monkeypatch.setattr(module, "compile_regex", counting)
    return names


@pytest.mark.parametrize(
    ("regex", "names"),
    [
        ("orders", {"orders"}),
        (r"orders\..*|pay", {"orders.eu", "pay"}),
        (r"(?i)[\p{Lu}]{1,249}", {"orders", "pay", "PAY"}),
        (r"[[:upper:]]+|\Qorders.\E\w+", {"PAY", "orders.eu"}),
        ("(a+)+b", set()),
        ("|".join([f"some.long.name.{at:04}".replace(".", r"\.") for at in range(900)]) + "|pay", {"pay"}),
    ],
    ids=lambda each: each[:20] if isinstance(each, str) else "",
)
def test_the_whole_name_must_match(regex, names):
    assert TopicCatalog(image_of(["orders", "orders.eu", "pay", "PAY", "a" * 248 + "1"])).matching(regex) == names


@pytest.mark.parametrize(
    ("regex", "reason"),
    [
        ("(a", "missing )"),
        ("[a", "has no ]"),
        ("*.a", "no argument for repetition operator: *"),
        ("a(?=b)", "invalid perl operator"),
        (r"(a)\1", r"invalid escape sequence: \1"),
        (r"\C", r"invalid escape sequence: \C"),
        ("a\\", "trailing"),
        ("(?P<n>a)(?P<n>b)", "same name"),
        ("a{1001}", "above 1000"),
        ("a{" + "9" * 9_000 + "}", "above 1000"),
        ("a" * 32_768, "more than 32767 bytes"),
        ("é" * 16_384, "more than 32767 bytes"),
        ("[" + "[:" * 16_000 + "a]", "more than 128 items"),
        ("[" + r"\PL" * 100 + "]", "more than 16 Unicode classes"),
        ("((a{1000}){1000}){1000}", "too complex"),
        ("a?" * 4_000, "too complex"),
        (".{0,1000}" * 4, "too complex"),
        ("(" * 16_000 + ")" * 16_000, "too complex"),
        (".*" + "a" * 30_000, "too complex"),
    ],
    ids=lambda each: each[:20],
)
def test_an_invalid_or_enormous_regex_is_refused_silently_with_a_short_reason(regex, reason, capfd):
    with pytest.raises(ApiError, match=re.escape(reason)) as refusal:
        TopicCatalog(image_of(["a"])).matching(regex)
    assert refusal.value.code == ErrorCode.INVALID_REGULAR_EXPRESSION
    assert len(refusal.value.message) < 250
    assert capfd.readouterr().err == ""


def test_only_new_names_are_checked_and_an_unchanged_result_is_the_same_object(checked):
    catalog = TopicCatalog(image_of(["a1", "a2", "b1"]))
    first = catalog.matching("a.*")
    checked.clear()
    toggle(catalog, "b1", "b2", "a1")
    toggle(catalog, "a1")
    assert catalog.matching("a.*") is first
    assert set(checked) == {b"a1", b"b2"}
    toggle(catalog, "a2", "a3")
    assert catalog.matching("a.*") == {"a1", "a3"}


def test_callers_that_pause_share_the_work(checked):
    catalog = TopicCatalog(image_of(["a1", "a2", "b1"]))
    others = []
    token = PAUSE.set(lambda: len(checked) == 1 and others.append(catalog.matching("a.*")))
    try:
        assert catalog.matching("a.*") is others[0]
    finally:
        PAUSE.reset(token)
    assert sorted(checked) == [b"a1", b"a2", b"b1"]


def test_a_users_rights_are_asked_only_for_new_matches_and_after_a_change_of_the_acls():
    catalog, hidden, asked = TopicCatalog(image_of(["a1", "a2", "b1"])), {"a2"}, []

    def may_describe(name):
        asked.append(name)
        return name not in hidden

    assert catalog.matching("a.*", may_describe) == {"a1"}
    toggle(catalog, "a3", "b2")
    assert catalog.matching("a.*", may_describe) == {"a1", "a3"}
    assert sorted(asked) == ["a1", "a2", "a3"]
    hidden ^= {"a1", "a2"}
    catalog.follow(catalog.image, Changes(acls=True))
    toggle(catalog, "a3")
    assert catalog.matching("a.*", may_describe) == {"a2"}
    assert catalog.matching("a.*", lambda name: False) == set()
    assert catalog.matching("a.*") == {"a1", "a2"}


@pytest.mark.parametrize("seed", range(4))
def test_results_are_right_whatever_happens_in_pauses_and_the_cache_is_bounded(seed, monkeypatch):
    monkeypatch.setattr(module, "RECENT_NAMES_MAX", 3)
    monkeypatch.setattr(module, "CACHE_BYTES_MAX", 110_000)
    rng, catalog = random.Random(seed), TopicCatalog(image_of([]))
    names, regexes = [a + b for a in "abc" for b in "123"], ["a1|b1", "a[12]", "[ab]3", "c2"]

    def change():
        toggle(catalog, *rng.sample(names, rng.choice([1, 1, 2, 5])))

    def may_describe(name):
        pause()
        return name != "a1"

    def interfere():
        if rng.random() < 0.05:
            change()
            catalog.matching(rng.choice(regexes), may_describe)

    for _ in range(60):
        change()
        token = PAUSE.set(interfere)
        try:
            catalog.matching(regex := rng.choice(regexes), may_describe)
        finally:
            PAUSE.reset(token)
        assert catalog.matching(regex) == {name for name in catalog.image.topic_ids if re.fullmatch(regex, name)}
        assert catalog.matching(regex, may_describe) == catalog.matching(regex) - {"a1"}
        assert catalog._cache_bytes == sum(each.charged_bytes for each in catalog._cache.values()) <= 110_000


@pytest.mark.release
def test_a_node_without_regexes_does_not_load_re2():
    program = "import sys, raftkafka.node.main, raftkafka.coordinators.groups.catalog; sys.exit('re2' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)


def test_a_node_without_re2_says_so(monkeypatch):
    monkeypatch.setitem(sys.modules, "re2", None)
    with pytest.raises(ApiError, match="lacks the package google-re2") as refused:
        compile_regex("logs-.*")
    assert refused.value.code is ErrorCode.INVALID_REGULAR_EXPRESSION


def test_a_regex_never_matches_a_default_schedule():
    image = image_of(["mails", "__schedule.mails"])
    assert TopicCatalog(image).matching(".*mails") == {"mails", "__schedule.mails"}  # an earlier release's topic
    image.topic_by_name("__schedule.mails").configs = {"schedule.target.topic": "mails"}
    assert TopicCatalog(image).matching(".*mails") == {"mails"}


def test_a_regex_never_matches_a_retry_topic():
    assert TopicCatalog(image_of(["mails", "__retry.mails"])).matching(".*mails") == {"mails"}
