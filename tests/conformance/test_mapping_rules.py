"""Generated `ssl.principal.mapping.rules` give the same users as in Kafka's SslPrincipalMapper, or are refused."""

import random
from collections import Counter

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.security import principals
from raftkafka.security.java_regex import named_classes
from tests.conformance.java_judge import Thrown, needs_java, verdicts

pytestmark = [pytest.mark.nightly, *needs_java]

RULES = 6_000
CHARACTERS = [*"aaabbbAB1,= -_.&]éÉß\u017fK٣\n\r\u2028\u0301"]
LITERALS = [*"aaaabbbAB1,= -_&]}#éÉkK", r"\.", r"\/", r"\-", r"\x61", r"\x{e9}", r"\u0041", r"\0141", r"\cJ", r"\n"]
LITERALS += [r"\Qa.\E", r"\Q]1\E", r"\N{DIGIT ONE}", r"\ "]
CLASSES = [rf"\{each}" for each in "wwWdDsShHvV"] + [r"\pL", r"\PL", r"\p{Lu}", r"\p{Alnum}", r"\P{Lower}"]
CLASSES += [r"\p{IsLatin}", r"\p{IsAlphabetic}", r"\p{InBasicLatin}", r"\p{javaLowerCase}", r"\p{Punct}"]
RANGES = ["a-z", "A-Z", "a-b", "0-9", "!-a", "à-ÿ", r"\x41-\x62", "^", "."]
ASSERTIONS = ["^", "$", r"\A", r"\z", r"\Z", r"\b", r"\B"]
FLAGS = ["i", "i", "iu", "iU", "U", "s", "m", "d", "md", "x", "-i", "i-u"]
QUANTIFIERS = ["?", "*", "+", "?", "*", "+", "{2}", "{0,2}", "{1,}", "{0,1}", "{1}"]
REPLACEMENTS = [
    "$1",
    "$1",
    "$1",
    "<$1|$2|$3>",
    "[$0]",
    "$2$1",
    "x",
    "${n}",
    "$11",
    "$01",
    r"\$",
    r"\/",
    r"\\",
    "$9",
    "@",
]


def character_class(rng, depth=0):
    def operand():
        members = rng.choices(LITERALS + CLASSES + RANGES * 4, k=rng.randint(1, 3))
        if depth < 2 and rng.random() < 0.2:
            members.insert(rng.randint(0, len(members)), character_class(rng, depth + 1))
        return "".join(members)

    return f"[{rng.choice(['', '^'])}{'&&'.join([operand() for _ in range(rng.choice([1, 1, 1, 2, 3]))])}]"


def atom(rng, depth):
    kind = rng.random()
    if kind < 0.35 and depth < 3:
        special = ["?<n>", "?=", "?!", "?<=", "?<!", "?>", f"?{rng.choice(FLAGS)}:"]
        return f"({rng.choice([''] * 12 + ['?:'] * 3 + special)}{pattern(rng, depth + 1)})"
    if kind < 0.45:
        return character_class(rng)
    if kind < 0.48:
        return rng.choice([r"\1", r"\1", r"\2", r"\k<n>"])
    return rng.choice(rng.choice([LITERALS, CLASSES, ["a", "b", "."], ["a", "b", "."]]))


def term(rng, depth):
    kind = rng.random()
    if kind < 0.1:
        return rng.choice(ASSERTIONS) if kind < 0.06 else f"(?{rng.choice(FLAGS)})"
    quantifier = rng.choice(QUANTIFIERS) + rng.choice(["", "", "", "?", "+"]) if rng.random() < 0.4 else ""
    return atom(rng, depth) + quantifier


def pattern(rng, depth=0):
    branches = rng.choice([1, 1, 1, 2])
    return "|".join(
        ["".join([term(rng, depth) for _ in range(rng.randint(1, 3 - (depth > 0)))]) for _ in range(branches)]
    )


def rule(rng):
    text = rng.choice(["", "", "(?s).*?", f"(?{rng.choice(FLAGS)})"]) + pattern(rng) + rng.choice(["", ".*", "(.*)"])
    if rng.random() < 0.1:
        at = rng.randrange(len(text))
        text = text[:at] + rng.choice([*"()[]{}\\*?+^-& ", ""]) + text[at + rng.randrange(2) :]
    return f"RULE:{text}/{''.join(rng.choices(REPLACEMENTS, k=rng.randint(1, 2)))}/{rng.choice(['', '', 'L', 'U'])}"


def names(rng, rules):
    # Since Java 19, \b knows only ASCII.
    known = [each for each in CHARACTERS if each.isascii() or r"\b" not in rules.lower()]
    return ["".join(rng.choices(rng.choice([known, "ab"]), k=rng.randrange(7))) for _ in range(30)]


def outcome(rules, asked, verdict):
    """Assert that the users are Kafka's, and say what became of the rules."""
    try:
        parsed = principals.parse_rules(rules)
    except ConfigurationError as error:
        parsed, refusal = None, str(error)
    if parsed is None:
        works_in_kafka = not isinstance(verdict, Thrown) and "error" not in verdict and set(verdict) != {"none"}
        assert not works_in_kafka or "not supported" in refusal, (rules, refusal)
        return "unsupported" if works_in_kafka else "refused"
    assert not isinstance(verdict, Thrown), (rules, verdict)
    users = [principals.principal_of(name, parsed) for name in asked]
    for name, user, theirs in zip(asked, users, verdict, strict=True):
        assert ("none" if user is None else f"={user}") == theirs, (rules, name)
    return "mapped" if any(users) else "unmatched"


def outcomes(inputs):
    answers = verdicts("MappingJudge", inputs)
    return Counter([outcome(rules, asked, each) for (rules, *asked), each in zip(inputs, answers, strict=True)])


@pytest.fixture(autouse=True)
def only_javas_syntax(monkeypatch):
    monkeypatch.setattr(principals, "_in_pythons_syntax", lambda found: None)


def test_generated_rules_give_the_users_that_kafka_gives():
    rng = random.Random(1)
    texts = [rule(rng) for _ in range(RULES)]
    found = outcomes([(each, *names(rng, each)) for each in texts])
    assert found["mapped"] > RULES / 5
    assert found["mapped"] > found["unsupported"]


def test_lists_of_rules_are_split_as_in_kafka():
    rng = random.Random(2)
    rules = ["DEFAULT", "RULE:^a,(.*)$/$1/L", r"RULE:a\/(b)/$1,\//U", "RULE:b/,DEFAULT/", "RULE:^CN=(.*?),.*$/$1/"] * 4
    rules += ["RULE:a/b", "RULE:a/b/l", "RULE:a/b/LU", "default", "DEFAULTS", "RULE:a/b/c/"]
    commas = [",", ", ", " ,\n\t", ",,"]
    texts = [
        rng.choice(["", " ", ","]) + rng.choice(commas).join(rng.choices(rules, k=rng.randint(1, 4))) + rng.choice(" ,")
        for _ in range(1_000)
    ]
    found = outcomes([(each, "a,B", "a/b", "b", "CN=x,O=y,C=z") for each in texts])
    assert found.keys() == {"mapped", "refused"}


def test_every_named_class_has_the_members_that_it_has_in_java():
    # Characters whose properties are the same in all versions of Unicode since Java 17.
    blocks = [(0, 0x250), (0x391, 0x3CA), (0x410, 0x450), (0x660, 0x66A), (0x2000, 0x2030), (0x4E00, 0x4E04)]
    asked = [chr(each) for block in blocks for each in range(*block)] + [
        *"\u0301\u1680\u180e\u3000\uff21\ufffe\u212a\U0001d400😀"
    ]
    known = [*named_classes._PLAIN, *[f"Is{each}" for each in (*named_classes._BINARY, "Latin", "Han", "L", "ASCII")]]
    known += ["L", "Lu", "Ll", "Lt", "LC", "N", "P", "S", "Z", "C", "M", "gc=Nd", "sc=Cyrl", "InGreek", "blk=Arabic"]
    classes = (
        [rf"\p{{{each}}}" for each in known]
        + sorted(set(CLASSES))
        + [".", "k", "[\u017f]", "İ", "ǅ", "[a-zµ-ÿ]", "\u03c3"]
    )
    flags = ("", "(?i)", "(?U)", "(?iu)")
    inputs = [(f"RULE:^{flag}{each}$/x/", *asked) for each in classes for flag in flags]
    assert outcomes(inputs) == {"mapped": len(inputs)}
