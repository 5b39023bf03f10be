"""The handlers of the registry on a state, without a node."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass, field

from raftkafka.model.api.registry import AskRegistry
from raftkafka.schemas import documents
from raftkafka.schemas.errors import InvalidSchemaError, LimitError, RegistryError
from raftkafka.schemas.formats import Problem
from raftkafka.services.registry import records
from raftkafka.services.registry.decision import decide
from raftkafka.services.registry.state import State


class Parser:
    """Drops spaces. A schema with "huge" is beyond the limits, and none can read one with "odd"."""

    def __init__(self):
        self.asked = []
        self.meanwhile = lambda: None

    async def ask(self, task, *arguments):
        return await getattr(self, task)(*arguments)

    async def text(self, source, normalize):
        self.asked.append(source)
        await asyncio.sleep(0)
        self.meanwhile()
        if "huge" in source.text:
            raise LimitError("it needs too much time")
        if not source.text:
            raise InvalidSchemaError("it is empty")
        return source.text.replace(" ", "")

    async def spellings(self, source, normalize):
        return [("text", source.text.replace(" ", ""))]

    async def earlier_texts(self, source, normalize):
        return []

    async def check_new(self, source, defaults, *earlier):
        pass

    async def formatted(self, source, form):
        return "".join(text for _, text in source.imports) + source.text

    async def problems(self, reader, writer):
        return [Problem("TYPE_MISMATCH", "/")] if "odd" in writer.text else []


@dataclass
class Rights:
    """`granted` has entries such as "READ a"; None grants everything."""

    granted: set[str] | None = None
    refused: list[str] = field(default_factory=list)
    user = "ann"

    def may(self, operation, subject):
        return self.granted is None or f"{operation.name} {subject}" in self.granted

    def admits(self, operation, subject):
        if not self.may(operation, subject):
            self.refused.append(f"{operation.name} {subject}")
        return self.may(operation, subject)


class Registry:
    def __init__(self):
        self.state, self.parser, self.log = State(), Parser(), []

    def append(self, key, value):
        self.log.append((documents.compact(key).encode(), None if value is None else json.dumps(value).encode()))
        self.state.apply(records.decode(*self.log[-1]))

    def store(self, subject, number, schema_id, text='"int"', *, magic=1, **more):
        key = {"keytype": "SCHEMA", "subject": subject, "version": number, "magic": magic}
        self.append(key, {"subject": subject, "version": number, "id": schema_id, "schema": text, **more})

    def compact_and_restart(self):
        newest = {key: at for at, (key, _) in enumerate(self.log)}
        self.log = [(key, value) for at, (key, value) in enumerate(self.log) if newest[key] == at and value]
        self.state = State()
        for row in self.log:
            self.state.apply(records.decode(*row))

    async def decide(self, line, body=None, rights=None):
        method, target = line.split()
        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        request = AskRegistry(method=method, target=target, body=content)
        return await decide(self.state, self.parser.ask, request, rights or Rights())

    async def __call__(self, line, body=None, granted=None):
        """The answer, or the code of the refusal."""
        try:
            decision = await self.decide(line, body, Rights(granted))
        except RegistryError as error:
            self.message = str(error)
            return error.code
        for record in decision.records:
            self.append(*record)
        return decision.body and json.loads(decision.body)
