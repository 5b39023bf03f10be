"""Mapping of certificate names to users."""

from __future__ import annotations

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.security.principals import parse_rules, principal_of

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
