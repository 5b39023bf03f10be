"""Mapping of certificate names to users."""

from __future__ import annotations

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.security.principals import notes_on, parse_rules, principal_of

NAME = "CN=kafka1.example.com,OU=Brokers,O=Example,C=KR"


@pytest.mark.parametrize(
    ("rules", "principal"),
    [
        ("", NAME),
        ("DEFAULT", NAME),
        (r"RULE:^CN=(.*?),.*$/$1/", "kafka1.example.com"),
        (r"RULE:^CN=(.*?)\..*$/$1/U", "KAFKA1"),
        (r"RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L, DEFAULT", "kafka1.example.com@brokers"),
        (r"RULE:^CN=nobody$/x/,RULE:^.*$/other/", "other"),
        (r"RULE:^CN=nobody$/x/", None),
    ],
)
def test_the_first_rule_that_matches_decides(rules, principal):
    assert principal_of(NAME, parse_rules(rules)) == principal


@pytest.mark.parametrize(
    "rules", ["RULE:^CN=(.*", "RULE:(/x/", "RULE:a/$1/", "DEFAULT DEFAULT", "RULE:a/b/X", "default"]
)
def test_malformed_rules_are_named(rules):
    with pytest.raises(ConfigurationError, match=r"ssl\.principal\.mapping\.rules: "):
        parse_rules(rules)


@pytest.mark.parametrize(
    ("rules", "name", "principal"),
    [
        (r"RULE:^CN=(\p{Alnum}+).*$/$1/", "CN=erin,O=Example", "erin"),
        (r"RULE:^CN=(\p{IsHangul}+|\p{L}+)$/$1/", "CN=김민준", "김민준"),
        (r"RULE:^CN=([a-z&&[^aeiou]]+).*$/$1/", "CN=strap", "str"),
        (r"RULE:^CN=(?<user>[^,]++),\QO=A.B\E$/${user}/", "CN=ann,O=A.B", "ann"),
        (r"RULE:^CN=.*+,O=x$/ann/", "CN=ann,O=x", None),
        (r"RULE:^.*(?<=^|,)CN=([^,]+).*$/$1/", "O=x,CN=ann", "ann"),
        (r"RULE:^CN=(\w+)$/$1/", "CN=rené", None),
        (r"RULE:(?U)^CN=(\w+)$/$1/", "CN=rené", "rené"),
        (r"RULE:^CN=(.*)\b.$/$1/", "CN=rené!", "rené"),
        (r"RULE:^(?i)cn=kafka$/admin/", "CN=Kafka", "admin"),
        (r"RULE:^(?i)cn=kafka$/admin/", "CN=\N{KELVIN SIGN}afka", None),
        (r"RULE:^CN=(.*)\/(.*)$/$2\/$1\$/", "CN=a/b", "b/a$"),
        (r"RULE:^CN=(.*)$/$10$2/", "CN=a", "a0$2"),
        (r"RULE:(.*)/$1@x/", "CN=a", "CN=a@x@x"),
        (r"RULE:^CN=(.*?)/<$1>/", "CN=a", "<>a"),
        (r",RULE:^b$/x/,,DEFAULT,", "CN=a", "CN=a"),
    ],
)
def test_rules_have_the_meaning_that_they_have_in_java(rules, name, principal):
    assert principal_of(name, parse_rules(rules)) == principal


@pytest.mark.parametrize("pattern", [r"\X+(.)", r"(\p{L}*)+", r"(?<=\p{L}+)(.)", r"(?>(\p{L}))b|ac", r"(?c)(.)"])
def test_a_pattern_that_cannot_be_matched_exactly_is_refused(pattern):
    with pytest.raises(ConfigurationError, match="is not supported"):
        parse_rules(f"RULE:{pattern}/$1/")


@pytest.mark.parametrize(
    ("rules", "principal"),
    [(r"RULE:^CN=(?P<user>\w{,5})$/$1/U", "ANN"), (r"RULE:^CN=(.*)$/$1$/", "ann$"), ("RULE:^CN=(a*)*.*$/x/", "x")],
)
def test_a_rule_that_only_earlier_releases_accept_keeps_its_meaning_and_gets_a_note(rules, principal):
    assert principal_of("CN=ann", parse_rules(rules)) == principal
    [note] = notes_on(rules)
    assert "Python's syntax" in note


@pytest.mark.parametrize(
    ("rules", "words"),
    [
        (r"RULE:^CN=(.*?),.*$/$1/L,RULE:CN=([^,]+)(.*)/$1/,RULE:^(\p{L}+)/$1/,DEFAULT", []),
        (r"RULE:^CN=(\w+)$/$1/", ["ASCII only"]),
        (r"RULE:^CN=([a-z&&[^b]])$/$1/", ["inside a class"]),
        (r"RULE:^CN=(.*)$/$1\/x/", ["a backslash"]),
        (r"RULE:.*/x/,RULE:^CN=(.*?)/$1/", ["every match", "every match"]),
    ],
)
def test_a_rule_whose_result_may_differ_from_earlier_releases_gets_a_note(rules, words):
    assert all(word in note for word, note in zip(words, notes_on(rules), strict=True))
