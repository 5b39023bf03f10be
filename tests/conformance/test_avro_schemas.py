"""Generated Avro schemas mean the same as what Java's Avro prints of them, and changes get Java's verdicts."""

import json
import random
from collections import Counter

import pytest

from raftkafka.schemas.formats import parse
from tests.conformance.java_judge import Thrown, needs_java, verdicts
from tests.support.apache_kafka import JARS

RELEASES = sorted((JARS.parent / "avro").glob("*"))

pytestmark = [
    pytest.mark.nightly,
    *needs_java,
    pytest.mark.skipif(not RELEASES, reason="needs the jars of Avro: make jars-avro"),
]

PAIRS = 400
PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
LOGICAL = [
    {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    {"type": "bytes", "logicalType": "decimal", "precision": "9"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "string", "logicalType": "uuid"},
    {"type": "int", "logicalType": "unknown"},
]
NAMES = ["A", "B", "C", "D", "Größe", "error", "request"]
NAMES_OF_TYPES = ["string", "record", "map"]
NAMESPACES = ["", "n", "n.m", "other"]
VALUES = [None, True, 0, -1, 1.5, 1e-7, 1e22, 2**70, "", "ü\n//", "/*\0*/", [], [1, 2.0], {"b": 1, "a": {"d": None}}]
IDLE = {"name": "x", "namespace": "y", "size": 3, "symbols": ["S"], "items": "int", "values": "int", "fields": []}


class Schemas:
    """Draws one schema. Two that have the same seed differ in a few choices, which `changes` selects."""

    def __init__(self, seed, changes):
        self.rng = random.Random(seed)
        self.changes = changes
        self.defined = []

    def changed(self, value, others):
        return self.changes.choice(others) if self.changes.random() < 0.1 else value

    def some(self, **choices):
        return {key: self.rng.choice(values) for key, values in choices.items() if self.rng.random() < 0.25}

    def decorated(self, node, idle):
        extra = self.some(doc=["text", "", None, 5], owner=VALUES, **{key: [each] for key, each in idle.items()})
        pairs = list((extra | node).items())
        self.rng.shuffle(pairs)
        return dict(pairs)

    def type(self, space, depth):
        kind = self.rng.choice(["plain", "plain", "known"] + ["container", "union", "named", "named"] * (depth < 4))
        if kind == "union":
            first = self.named(space, depth + 1) if self.rng.random() < 0.5 else "boolean"
            others = self.rng.sample(["null", "int", "double", "string"], 2)
            return [first, *self.changed(others, [others[:1], ["long"], ["null", "float", "bytes"]])]
        if kind == "named":
            return self.named(space, depth)
        if kind == "container":
            name, inner = self.rng.choice([("array", "items"), ("map", "values")])
            return self.decorated({"type": name, inner: self.type(space, depth + 1)}, IDLE | {"default": []})
        if kind == "known" and (visible := [each for each in self.defined if "." in each or not space]):
            return self.rng.choice(visible)
        name = self.changed(self.rng.choice(PRIMITIVES), PRIMITIVES)
        return self.rng.choice([name, name, self.decorated({"type": name}, IDLE), self.rng.choice(LOGICAL)])

    def named(self, outer, depth):
        space = self.rng.choice([outer, outer, *NAMESPACES])
        prefix = f"{space}." if space else ""
        name = self.rng.choice(NAMES + NAMES_OF_TYPES * bool(space))
        if prefix + name in self.defined:
            name += str(len(self.defined))
        self.defined.append(prefix + name)
        spellings = [{"name": name, "namespace": space}]
        if space == outer:
            spellings += [{"name": name}, {"name": name, "namespace": None}]
        if space:
            spellings += [{"name": prefix + name}, {"name": prefix + name, "namespace": "ignored"}]
        node = self.rng.choice(spellings) | self.some(aliases=[[], ["Old", f"{prefix}Old"], ["z.Z", ".Old", "Older"]])
        node["type"] = self.rng.choice(["record", "record", "record", "error", "enum", "fixed"])
        if node["type"] == "enum":
            node |= {"symbols": self.changed(["X", "Y"], [["X"], ["Z", "Y", "X"]])} | self.some(default=["X", None])
        elif node["type"] == "fixed":
            node["size"] = self.changed(4, [8])
        else:
            node["fields"] = [self.field(f"f{at}", space, depth) for at in range(self.rng.randint(0, 4))]
        return self.decorated(node, {key: IDLE[key] for key in ("size", "symbols", "items", "fields")})

    def field(self, name, space, depth):
        node = {"name": self.changed(name, [f"new_{name}"]), "type": self.type(space, depth + 1)}
        is_floating = any(f'"{each}"' in json.dumps(node["type"]) for each in ("float", "double"))
        node |= self.some(
            default=[0, 1e2, -0.0, None, "0.50", "1e3f", "NaN", "-Infinity"] if is_floating else VALUES,
            order=["ascending", "ASCENDING", "Descending", "ignore"],
            # Java's check throws an exception for a field that has its own name as an alias.
            aliases=[[], [name] if name != node["name"] else [], ["z", "y", "z"]],
        )
        return self.decorated(node, {"namespace": "kept", "logicalType": "date"})

    def text(self):
        schema = self.type("", 0) if self.rng.random() < 0.2 else self.named("", 0)
        text = json.dumps(schema, indent=1, ensure_ascii=self.rng.random() < 0.5)
        return self.rng.choice([text, f'/* a " */{text}', text.replace(",\n", ', // "a" /*\n')])


def outcome(writer_text, reader_text, answer):
    if isinstance(answer, Thrown):
        return "refused by Java"
    *printed, verdict = answer
    writer, reader = parse("AVRO", writer_text), parse("AVRO", reader_text)
    for schema, text in zip((writer, reader), printed, strict=True):
        if (
            len({each.meaning() for each in (schema, parse("AVRO", text), parse("AVRO", schema.text(normalize=False)))})
            > 1
        ):
            return f"{schema.text(normalize=False)} is not {text}"
    if writer.meaning() == reader.meaning() and json.loads(printed[0]) != json.loads(printed[1]):
        return f"only Java tells {printed[0]} from {printed[1]}"
    # Java does not compare logical types.
    problems = [each for each in reader.problems_reading(writer) if each.type != "LOGICAL_TYPE_CHANGED"]
    ours = "INCOMPATIBLE" if problems else "COMPATIBLE"
    return ours if ours == verdict else f"Java calls {printed[0]} to {printed[1]} {verdict}"


def test_generated_schemas_have_the_meaning_and_the_verdicts_that_they_have_in_java():
    seeds = [random.getrandbits(32) for _ in range(PAIRS)]
    pairs = [[Schemas(seed, random.Random(seed + side)).text() for side in (1, 2)] for seed in seeds]
    inputs = [(str(release), *pair) for release in RELEASES for pair in pairs]
    answers = verdicts("AvroJudge", inputs)
    found = Counter(outcome(*each[1:], answer) for each, answer in zip(inputs, answers, strict=True))
    assert sorted(found.keys() - {"COMPATIBLE", "INCOMPATIBLE", "refused by Java"}, key=len)[:3] == []
    print(found)
    assert min(found["COMPATIBLE"], found["INCOMPATIBLE"]) > len(inputs) / 10
    assert found["refused by Java"] < len(inputs) / 10
