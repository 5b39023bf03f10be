"""Generated properties files are read as java.util.Properties reads them, apart from the spaces that Kafka trims."""

import random

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.client_properties.reading import properties_in
from tests.conformance.java_judge import Thrown, needs_java, verdicts

pytestmark = [pytest.mark.nightly, *needs_java]

FILES = 10_000
PIECES = [*'aaabbcu1é\xa0\x85==::##!   \t\f\\\\"', "\n", "\n", "\nk", "\nk", "\r", "\r\n", "\\\n", "\\\r\n", "\\\r"]
PIECES += [
    r"\t",
    r"\n",
    r"\=",
    r"\ ",
    r"\\",
    r"\u00e9",
    r"\ud83d\ude00",
    "\nssl.key.password=",
    "\nsasl.jaas.config = ",
]
ENDING = "\nend\nlast.key=1"
"""The first line ends a continuation. The second is a setting, because a file without any is refused as a whole."""


def read(content):
    return properties_in(content, source="client.properties", warn=lambda text: None)


def test_files_are_read_as_java_reads_them():
    rng = random.Random(1)
    # The letter after é keeps the bytes of ISO 8859-1 from forming a character of UTF-8.
    texts = ["".join(rng.choices(PIECES, k=rng.randrange(25))).replace("é", "éa") + ENDING for _ in range(FILES)]
    compared = 0
    for text, verdict in zip(texts, verdicts("PropertiesJudge", [("load", each) for each in texts]), strict=True):
        theirs = None if isinstance(verdict, Thrown) else dict(zip(verdict[::2], verdict[1::2], strict=True))
        # A control character in ISO 8859-1 counts as a sign of another encoding, and is refused.
        encodings = ["latin-1"] * ("\x85" not in text) + ["utf-8", "utf-8-sig", "utf-16"]
        # Unlike Java, we refuse a line without a key and half of a surrogate pair.
        if theirs is None or "" in theirs or any("\ud800" <= each <= "\udfff" for each in "".join(verdict)):
            with pytest.raises(ConfigurationError, match=r"^client\.properties:\d+: "):
                read(text.encode(encodings[0]))
        elif r"\\ud83d" not in text:  # A later line may have replaced the half of a pair.
            compared += 1
            expected = {key: value.rstrip() for key, value in theirs.items()}
            for encoding in encodings:
                assert read(text.encode(encoding)) == expected, (text, encoding)
    assert compared > FILES / 2


def test_a_password_that_java_wrote_comes_back_even_under_a_key_of_librdkafka():
    rng = random.Random(2)
    passwords = [
        "".join(rng.choices("au\\\\=:#! é😀\"'$", k=rng.randrange(8))) + rng.choice("a\\") for _ in range(2_000)
    ]
    files = verdicts("PropertiesJudge", [("store", "sasl.password", each, "z", "1") for each in passwords])
    assert [read(file.encode("latin-1"))["sasl.password"] for [file] in files] == passwords
