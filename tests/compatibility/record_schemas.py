"""Registers schemas and encodes records with the code that runs this module, and prints what that has stored.

Release 0.4.0 has printed `recorded_schemas.json`. This module must keep running with the code of that release.
"""

from __future__ import annotations

import asyncio
import json
from contextlib import suppress
from itertools import product
from types import SimpleNamespace
from typing import Any, Final

from raftkafka.model.api.registry import AskRegistry
from raftkafka.schemas.documents import compact
from raftkafka.schemas.errors import RegistryError
from raftkafka.schemas.formats import load, parse

try:
    from raftkafka.services.registry import records
    from raftkafka.services.registry.decision import decide
    from raftkafka.services.registry.resolution import source
    from raftkafka.services.registry.state import State
except ModuleNotFoundError:  # releases up to 0.6.0
    from raftkafka.registry import records
    from raftkafka.registry.decision import decide
    from raftkafka.registry.resolution import source
    from raftkafka.registry.state import State

_ALL_RIGHTS: Final = SimpleNamespace(may=lambda *_: True, admits=lambda *_: True, user="ann")
_PROTO3: Final = 'syntax = "proto3"; package shop; '
_ENTRY: Final = "message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }"
_EVENTS: Final = "message Paid { int64 paid = 1; } message Refunded { int64 refunded = 1; }"
_ORDERS: Final = (
    ("Order", '{"labels": {"a": "b"}}'),
    ("Order.Paid", '{"paid": 5}'),
    ("Order.Refunded", '{"refunded": 7}'),
)
_PROTOBUF: Final = {
    "map": (f"message Order {{ map<string, string> labels = 1; {_EVENTS} }}", _ORDERS),
    "entry-first": (f"message Order {{ repeated LabelsEntry labels = 1; {_ENTRY} {_EVENTS} }}", _ORDERS),
    "entry-last": (f"message Order {{ repeated LabelsEntry labels = 1; {_EVENTS} {_ENTRY} }}", _ORDERS),
    "oneof": (
        "message Pay { oneof how { string card = 3; string iban = 2; } optional int64 cents = 1; } // a comment",
        [("Pay", '{"iban": "x", "cents": 3}')],
    ),
}
_MAP: Final = "map<string, string> labels = 2;"
_FORMS: Final = {
    "map-first": f"int32 z = 3; {_MAP} {_EVENTS} int32 a = 1;",
    "sorted": f"int32 a = 1; {_MAP} int32 z = 3; {_EVENTS}",
    "entry-first": f"int32 z = 3; repeated LabelsEntry labels = 2; {_ENTRY} {_EVENTS} int32 a = 1;",
    "map-last": f"int32 z = 3; {_EVENTS} {_MAP} int32 a = 1;",
    "escaped": 'int32 z = 3 [json_name = "\\303\\274"]; int32 a = 1;',
    "escaped-sorted": 'int32 a = 1; int32 z = 3 [json_name = "\\303\\274"];',
}
"""Bodies of one message. Each is sent as a text and as a descriptor."""
_HISTORIES: Final = (
    ("map-first",),
    ("map-first descriptor",),
    ("map-first normalized",),
    ("map-first descriptor normalized",),
    ("escaped",),
    ("map-first", "map-last"),
    ("map-last", "map-first"),
    ("sorted", "map-last normalized"),
    ("map-first", "sorted", "map-last"),
    ("sorted", "map-first"),
    ("sorted normalized", "map-first"),
)
"""What each subject registers."""
_AVRO: Final = {
    "attributes": (
        """{"type": "record", "name": "shop.Basket", "doc": null, "aliases": [], "owner": "me", "fields": [
            {"name": "items", "type": {"type": "array", "items": {"type": "string", "doc": "x"}, "name": "item"}},
            {"name": "weight", "type": "double", "default": "0.0", "order": "ascending", "aliases": []}]}""",
        '{"items": ["a"], "weight": 1.5}',
    ),
    "union": (
        """{"type": "record", "name": "Price", "aliases": ["Old"], "fields": [{"name": "amount", "default": null,
            "type": ["null", {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2, "size": 8}]}]}""",
        '{"amount": 19.99}',
    ),
}
_JSON: Final = {
    "numbers": ('{"type": "number", "title": "gr\\u00fcn \\/", "minimum": 0.10, "maximum": 1E2}', "19.99"),
    "rounded": ('{"type": "number", "maximum": 99999999999999999.99}', "5"),
    "dangling": ('{"properties": {"a": {}}, "if": {"required": ["b"]}, "then": {"$ref": "#/nowhere"}}', '{"a": 1}'),
}


class Registry:
    """The handlers and the formats in this process, with the records of `_schemas` as text."""

    def __init__(self, log: list[list[str]]) -> None:
        self.state = State()
        self.log: list[list[str]] = []
        for key, value in log:
            self._append(key, value)

    async def post(self, target: str, body: Any) -> Any:
        async def ask(task: str, *arguments: Any) -> Any:
            return getattr(load("tasks"), task)(*arguments)

        request = AskRegistry(method="POST", target=target, body=json.dumps(body).encode())
        decision = await decide(self.state, ask, request, _ALL_RIGHTS)
        for key, value in decision.records:
            self._append(compact(key), compact(value))
        return json.loads(decision.body)

    def source(self, subject: str) -> Any:
        return source(self.state, subject, self.state.version(subject, 1).schema)

    def decoded(self, subject: str, body: bytes) -> str:
        [found] = load("records").read(self.source(subject), [body])
        assert not isinstance(found, str), found
        return found[1]

    def _append(self, key: str, value: str) -> None:
        self.log.append([key, value])
        self.state.apply(records.decode(key.encode(), value.encode()))


def _requests() -> dict[str, tuple[dict[str, Any], Any]]:
    """By subject, the request, and the message and the JSON of each record."""
    found = {}
    for kind, schemas in (("AVRO", _AVRO), ("JSON", _JSON)):
        for name, (text, value) in schemas.items():
            found[f"{kind.lower()}-{name}"] = {"schemaType": kind, "schema": text}, [(None, value)]
    for name, (text, values) in _PROTOBUF.items():
        descriptor = parse("PROTOBUF", _PROTO3 + text).formatted("serialized")
        found[f"protobuf-{name}-text"] = {"schemaType": "PROTOBUF", "schema": _PROTO3 + text}, values
        found[f"protobuf-{name}-descriptor"] = {"schemaType": "PROTOBUF", "schema": descriptor}, values
    references = [{"name": "Price", "subject": "avro-union", "version": 1}]
    text = '{"type": "array", "items": "Price", "name": "prices"}'
    found["avro-reference"] = {"schema": text, "references": references}, [(None, '[{"amount": 1.50}]')]
    return found


async def _record_forms() -> dict[str, Any]:
    """Look up each form in each subject of `_HISTORIES`, and note the id and version of those that are found."""
    registry = Registry([])
    price = 'syntax = "proto3"; message Price {}'
    await registry.post("/subjects/price/versions", {"schemaType": "PROTOBUF", "schema": price})
    shared = {"schemaType": "PROTOBUF", "references": [{"name": "price.proto", "subject": "price", "version": 1}]}
    forms = {}
    for name, body in _FORMS.items():
        text = f'{_PROTO3}import "price.proto"; message Order {{ {body} Price price = 4; reserved 9; reserved "old"; }}'
        descriptor = parse("PROTOBUF", text, (("price.proto", price),)).formatted("serialized")
        forms |= {name: shared | {"schema": text}, f"{name} descriptor": shared | {"schema": descriptor}}

    found = []
    for at, history in enumerate(_HISTORIES):
        for step in history:
            name = step.removesuffix(" normalized")
            await registry.post(f"/subjects/s{at}/versions?normalize={name != step}", forms[name])
        answers = []
        for name, normalize in product(forms, (False, True)):
            with suppress(RegistryError):
                answer = await registry.post(f"/subjects/s{at}?normalize={normalize}", forms[name])
                answers.append([name, normalize, answer["id"], answer["version"]])
        found.append([f"s{at}", answers])
    return {"log_of_forms": registry.log, "forms": list(forms.items()), "found": found}


async def _record() -> dict[str, Any]:
    registry = Registry([])
    schemas = []
    for name, (request, values) in _requests().items():
        for subject, query in ((name, ""), (f"{name}-normalized", "?normalize=true")):
            if query and name == "avro-attributes":  # its default has no normal form
                continue
            answer = await registry.post(f"/subjects/{subject}/versions{query}", request)
            written = []
            for message, value in values:
                [body] = load("records").write((registry.source(subject), message), [value.encode()])
                written.append([body.hex(), registry.decoded(subject, body)])
            schemas.append(
                {"subject": subject, "query": query, "request": request, "id": answer["id"], "records": written}
            )
    return {"log": registry.log, "schemas": schemas, **await _record_forms()}


if __name__ == "__main__":
    lists = [
        f'"{name}": [\n' + ",\n".join(map(json.dumps, rows)) + "\n]" for name, rows in asyncio.run(_record()).items()
    ]
    print("{" + ",\n".join(lists) + "}")
