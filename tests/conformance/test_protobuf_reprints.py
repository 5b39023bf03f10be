"""Square's Wire, with which Confluent's Java client parses and prints Protobuf, reads generated schemas as they are stored."""

from __future__ import annotations

import shutil
import subprocess
from base64 import b64decode, b64encode
from itertools import count
from pathlib import Path
from random import Random

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from raftkafka.schemas.formats import parse
from raftkafka.schemas.formats.protobuf_files import Files
from tests.support.paths import ROOT
from tests.support.plugins.seeds import SEED

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(not (shutil.which("mvn") and shutil.which("javac")), reason="needs Maven and a JDK"),
    pytest.mark.timeout(600),
]

PROJECT = Path(__file__).with_name("wire")
JARS = ROOT / ".conformance" / "wire"
SCHEMAS = 100
TYPES = ("string", "int64", "bytes", "double", "Top", "shop.Top", ".shop.Top", "google.protobuf.Timestamp")
OPTIONS = (
    "deprecated = true",
    'json_name = "größe%d"',
    '(confluent.field_meta) = { params: [{ value: "2", key: "scale" }, { key: "a", value: "ü" }], tags: ["A", "B"] }',
    "(weight) = 1e20",
)
ODD_OPTIONS = ('(rule) = { in: ["a", "b"], of { n: 1.5 } }', "(rule).least = -1", "defunct = true")
"""No file defines these."""
DEFAULTS = {"string": '"grün"', "double": "1e30", "int64": "-5"}


class Generated:
    """One schema. If it `is_odd`, protoc refuses it."""

    def __init__(self, rng: Random, *, is_odd: bool) -> None:
        self._rng = rng
        self._is_odd = is_odd
        self._numbers = count(1)
        self._syntax = rng.choice(("proto2", "proto3"))
        self._optional = "optional " if self._syntax == "proto2" else ""
        imports = ["google/protobuf/descriptor.proto"]
        imports += ["absent.proto"] if is_odd else ["confluent/meta.proto", "google/protobuf/timestamp.proto"]
        parts = [f'import {rng.choice(("", "public "))}"{each}";' for each in imports]
        parts += [self._message(0) for _ in range(rng.randint(1, 2))]
        parts += [
            "message Top {}",
            self._enum(),
            'option java_package = "a.b";',
            "option java_multiple_files = true;",
            "service S { rpc Get (Top) returns (stream .shop.Top) {} rpc Put (Top) returns (Top) { option deprecated = true; } }",
            f"extend google.protobuf.FieldOptions {{ {self._optional}double weight = 50001; }}",
            f"extend google.protobuf.FileOptions {{ {self._optional}bool unused = 50000; }}",
        ]
        rng.shuffle(parts)
        self.text = f'syntax = "{self._syntax}"; package shop; ' + "\n".join(parts)

    def _message(self, depth: int) -> str:
        makers = [self._plain, self._plain, self._map, self._oneof, self._enum, self._reserved]
        makers += [lambda: self._message(depth + 1)] * (2 if depth < 2 else 0)
        body = [self._rng.choice(makers)() for _ in range(self._rng.randint(1, 6))]
        return f"message M{next(self._numbers)} {{ {' '.join(body)} }}"

    def _plain(self) -> str:
        label = self._rng.choice(("optional ", "repeated ", self._optional))
        return label + self._field(may_default=label == "optional " and self._syntax == "proto2")

    def _field(self, *, may_default: bool = False) -> str:
        rng, number = self._rng, next(self._numbers)
        kind = rng.choice(TYPES)
        options = rng.sample(OPTIONS + (ODD_OPTIONS if self._is_odd else ()), rng.choice((0, 0, 1, 3)))
        if may_default and kind in DEFAULTS:
            options.insert(0, f"default = {DEFAULTS[kind]}")
        bracketed = f" [{', '.join(options)}]".replace("%d", str(number)) if options else ""
        return f"{kind} f{'-' if self._is_odd else '_'}{number} = {number}{bracketed};"

    def _map(self) -> str:
        number = next(self._numbers)
        return f"map<string, {self._rng.choice(TYPES)}> by_name{number} = {number};"

    def _oneof(self) -> str:
        return f"oneof o{next(self._numbers)} {{ {self._field()} {self._field()} }}"

    def _enum(self) -> str:
        number = next(self._numbers)
        first = "UNKNOWN = 1" if self._is_odd else f"Z{number} = 0"
        return f"enum E{number} {{ {first}; reserved 9 to max; B{number} = 3 [deprecated = true]; A{number} = 2; }}"

    def _reserved(self) -> str:
        return f'reserved "old{next(self._numbers)}"; reserved {next(self._numbers)} to {next(self._numbers)};'


def reprinted(texts: list[str], directory: Path) -> list[tuple[str, dict[tuple[int, ...], str]]]:
    """Wire's text for each one, and the messages by the indexes that Java gives them."""
    if not JARS.is_dir():
        copy = ("dependency:copy-dependencies", f"-DoutputDirectory={JARS}")
        subprocess.run(["mvn", "--quiet", "--batch-mode", "--file", PROJECT / "pom.xml", *copy], check=True)
    files = [directory / f"{at}.proto" for at in range(len(texts))]
    for file, text in zip(files, texts, strict=True):
        file.write_text(text, encoding="utf-8")
    java = ("java", "-XX:TieredStopAtLevel=1", "-cp", f"{JARS}/*")
    subprocess.run([*java, PROJECT / "Reprint.java", *files], check=True)
    results = []
    for file in files:
        rows = [line.split() for line in Path(f"{file}.indexes").read_text(encoding="utf-8").splitlines()]
        indexes = {tuple(map(int, path)): name for *path, name in rows}
        results.append((Path(f"{file}.printed").read_text(encoding="utf-8"), indexes))
    return results


def indexes_in(messages, path=()):
    """As Python's serializer counts them."""
    found = {}
    for at, each in enumerate(messages):
        if not each.options.map_entry:
            found |= {(*path, at): each.name, **indexes_in(each.nested_type, (*path, at))}
    return found


def test_java_finds_a_stored_schema_and_counts_its_messages_as_the_sender_did(tmp_path):
    rng = Random(SEED)
    texts = [Generated(rng, is_odd=at % 3 == 0).text for at in range(SCHEMAS)]
    files = [Files().load("default", text).file for at, text in enumerate(texts) if at % 3]
    sources = texts + [b64encode(each.SerializeToString()).decode() for each in files]
    stored = [parse("PROTOBUF", each).text(normalize=False) for each in sources]
    answers = reprinted(stored + texts, tmp_path)
    of_stored, of_texts = answers[: len(stored)], answers[len(stored) :]
    sent = [indexes for _, indexes in of_texts] + [indexes_in(each.message_type) for each in files]

    for source, text, (printed, indexes), expected in zip(sources, stored, of_stored, sent, strict=True):
        meanings = {parse("PROTOBUF", each).meaning() for each in (source, text, printed)}
        assert len(meanings) == 1, (text, printed)
        assert {path: name for path, name in indexes.items() if not name.endswith("Entry")} == expected, text
        served = FileDescriptorProto.FromString(b64decode(parse("PROTOBUF", text).formatted("serialized")))
        assert indexes_in(served.message_type) == expected, text
    for text, (printed, _) in zip(texts, of_texts, strict=True):
        assert parse("PROTOBUF", printed).meaning() == parse("PROTOBUF", text).meaning(), (text, printed)
    assert len({parse("PROTOBUF", each).meaning() for each in texts}) == SCHEMAS
