"""Generated JAAS values and files are read as Kafka's JaasConfig and the JDK's ConfigFile read them."""

import random

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.security import jaas
from tests.conformance.java_judge import Thrown, needs_java, verdicts

pytestmark = [pytest.mark.nightly, *needs_java]

INPUTS = 10_000
SECTIONS = ("KafkaServer", "KafkaClient", "client.KafkaServer", "*")
PROPERTIES = {"secret": "from $property", "empty": ""}
GAPS = [" "] * 30 + ["", "\t", "\n", "\r\n", "\r", "\f", " /* a\n*b */ ", "/**/", " // c\n", " / d\r", "\0"]
WORDS = ["username", "user_a", "user_a.b-c", "$x", "_", "é", "a1", "a*", "密码", "true", "user_b"] * 3
WORDS += ["1", "-", "-1.5", ".", "1a", "a@b", "a/b"]
PIECES = [*"abc 1;=/*'{}é€😀#", "\\\\", '\\"', "\\'", "\\n", "\\a", "\\v", "\\q", "\\u0041", "\\7", "\\101", "\\477"]
PIECES += ["\\8", "\\\n", "//", "/*", "${secret}", "${secret}", "${/}", "${", "${{x}}", "${empty}", "${unset}", "${}"]
NOISE = [*"\"';={}/*\\\n#,-.1a\x7f\x80"]


def atom(rng):
    if rng.random() < 0.4:
        return rng.choice(WORDS)
    quote = rng.choice('"' * 9 + "'")
    return quote + "".join(rng.choices(PIECES, k=rng.randrange(5))) + quote


def module(rng):
    flag = rng.choice(["required", "REQUIRED", "Requisite", "sufficient", "optional", '"required"'] * 5 + ["needed"])
    tokens = [rng.choice(["org.example.PlainLoginModule", atom(rng)]), flag]
    for _ in range(rng.randrange(4)):
        tokens += [atom(rng), "=", atom(rng)]
    return [*tokens, ";"]


def jaas_file(rng):
    tokens = []
    for _ in range(rng.randrange(1, 3)):
        modules = [token for _ in range(rng.choice([0, 1, 1, 1, 2])) for token in module(rng)]
        tokens += [rng.choice(["{}", "{}", '"{}"', "'{}'"]).format(rng.choice(SECTIONS)), "{", *modules, "}", ";"]
    return tokens


def written(rng, tokens):
    text = "".join([token + rng.choice(GAPS) for token in tokens])
    if rng.random() < 0.3:
        at = rng.randrange(len(text))
        text = text[:at] + rng.choice(["", rng.choice(NOISE)]) + text[at + rng.randrange(2) :]
    return text


def described(module):
    options = sorted(module.options.items(), key=lambda option: option[0].encode("utf-16-be"))
    return [module.name, module.flag, *[each for option in options for each in option]]


def assert_same(texts, theirs, read):
    for text, verdict in zip(texts, theirs, strict=True):
        try:
            ours = read(text)
        except ValueError, ConfigurationError:
            ours = None
        assert ours == (None if isinstance(verdict, Thrown) else verdict), (text, verdict)
    assert len(texts) / 10 < sum(isinstance(each, Thrown) for each in theirs) < len(texts) * 9 / 10


def test_values_are_read_as_kafka_reads_them():
    rng = random.Random(1)
    texts = [written(rng, module(rng) * rng.choice([1] * 20 + [2])) for _ in range(INPUTS)]
    theirs = verdicts("JaasJudge", [("value", text) for text in texts])
    assert_same(texts, theirs, lambda text: described(jaas.parse_strictly(text)))
    for text, verdict in zip(texts, theirs, strict=True):
        if not isinstance(verdict, Thrown):
            assert described(jaas.parse_value(jaas.format_value(jaas.parse_value(text)))) == verdict


def test_files_are_read_as_the_jdk_reads_them():
    def read(text):
        found = jaas.parse_file(text.encode(), source="jaas.conf", properties=PROPERTIES)
        return [each for name in SECTIONS for module in found.get(name, ()) for each in (name, *described(module))]

    rng = random.Random(2)
    # A null character would make the file look like UTF-16.
    texts = [written(rng, jaas_file(rng)).replace("\0", " ") for _ in range(INPUTS)]
    options = [f"-D{name}={value}" for name, value in PROPERTIES.items()]
    assert_same(texts, verdicts("JaasJudge", [("file", text, *SECTIONS) for text in texts], jvm_options=options), read)
