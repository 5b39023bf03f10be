"""Generated regex subscriptions are accepted, refused and matched as by RE2/J, which Kafka's coordinator uses."""

import itertools
import random
from collections import Counter

import pytest

from raftkafka.coordinators.groups.regexes import compile_regex
from raftkafka.model.errors import ApiError
from tests.conformance.java_judge import Thrown, needs_java, verdicts

pytestmark = [pytest.mark.nightly, *needs_java]

REGEXES = 8_000
# ruff: noqa: SIM905
NAMES = ["".join(each) for size in (1, 2) for each in itertools.product("abAk1.-_", repeat=size)] + ["aaa", "abab"]
CHARACTERS = [*"aaaabbbAk1-_.., é\u212a😀]}{:<", *r"\. \- \_ \x61 \x{41} \x{e9} \141 \0 \n \é \< \\ \[ \]".split()]
# Not \p{Ll}, which RE2/J fails to extend to upper case under (?i).
SETS = r"\d \D \w \W \s \S \pL \pN \PL \p{Lu} \P{Lu} \p{^Lu} \p{Latin} \p{Greek} \p{Any} \pP".split()
ITEMS = ["a-z", "A-Z", "0-9", "+-a", "^", "-", "[", "[:alpha:]", "[:^upper:]", "[:word:]", r"\x41-\x{100}"]
OTHERS = r"^ $ \A \z \b \B \Qa.\E \Q\E \Q*\E (?i) (?-i) (?s) (?U) (?im)".split()
OPENINGS = ["(", "(", "(?:", "(?i:", "(?-i:", "(?s-m:", "(?P<n>", "(?<n>", "(?<m_1>"]
REPEATS = ["?", "*", "+", "*?", "??", "{2}", "{0,2}", "{1,}", "{0}", "{1,2}?", "{1,249}"]
FAULTS = [*"()[]{}\\*?+|", *r"\C \Z \G \h \1 \8 \E \Q \e \x \xg \x{110000} \p \p{Alpha} \p{IsL} \cA \u0041".split()]
FAULTS += "(?= (?! (?<= (?> (?# (?x) (?) (?-) (?i-) (?P=n) (?P<> (?P<é> (?<1> [:foo:] z-a ++ ** {2}{2}".split()
FAULTS += "{,2} {2,1} {1001} {01} {1,02} {99999999999} {1,99999999999}".split()


def term(rng, depth):
    kind = rng.random()
    if kind < 0.2 and depth < 3:
        found = f"{rng.choice(OPENINGS)}{pattern(rng, depth + 1)})"
    elif kind < 0.4:
        found = f"[{rng.choice(['', '^'])}{''.join(rng.choices(CHARACTERS + SETS + ITEMS * 3, k=rng.randint(1, 3)))}]"
    else:
        found = rng.choice(rng.choice([CHARACTERS, CHARACTERS, SETS, OTHERS]))
    return found + rng.choice(["", "", rng.choice(REPEATS)])


def pattern(rng, depth=0):
    return "|".join(["".join([term(rng, depth) for _ in range(rng.randint(1, 3))]) for _ in range(rng.randint(1, 2))])


def regex(rng):
    text = pattern(rng)
    at = rng.randint(0, len(text))
    return text[:at] + rng.choice(["", "", rng.choice(FAULTS)]) + text[at:]


def outcome(text, verdict):
    try:
        compiled = compile_regex(text)
    except ApiError as error:
        if isinstance(verdict, Thrown):
            return "refused"
        return "too large" if "too complex" in str(error) else f"only we refuse {text}: {error}"
    if isinstance(verdict, Thrown):
        return f"only Kafka refuses {text}: {verdict.message}"
    matched = [name for name in NAMES if compiled.fullmatch(name.encode())]
    if matched != verdict:
        if "(?i" in text and "|" in text:  # RE2/J takes A and (?i)a for a common prefix of alternatives
            return "case"
        return f"{text} differs on {sorted(set(matched) ^ set(verdict))[:3]}"
    return "matched" if matched else "unmatched"


def test_generated_regexes_have_the_outcome_that_they_have_in_kafka():
    rng = random.Random(1)
    texts = [regex(rng) for _ in range(REGEXES)]
    texts = [each for each in texts if "[:]" not in each]  # RE2/J takes it for a class name, and refuses it
    found = Counter(map(outcome, texts, verdicts("RegexJudge", [(each, *NAMES) for each in texts]), strict=True))
    print(found)
    assert sorted(found.keys() - {"matched", "unmatched", "refused", "too large", "case"}, key=len) == []
    assert min(found["matched"], found["refused"]) > REGEXES / 5
    assert found["too large"] < REGEXES / 100
    assert found["case"] <= 2
