"""The handlers on a state, with a format that needs no parser."""

from __future__ import annotations

from raftkafka.schemas.errors import InvalidSchemaError, LimitError
from raftkafka.schemas.formats import Problem
from tests.unit.services.registry.nodeless import Registry


class Letters:
    """A schema is a set of letters, and reads what was written with a subset of them.

    Its canonical text has no spaces, and its normal form is sorted. "!" is a syntax error, "#" is beyond the limits, "-"
    is an invalid name, and "?" is an invalid default. An earlier release has stored "*" as "+".
    """

    def __init__(self):
        self.asked = []
        self.meanwhile = lambda task, text: None

    async def ask(self, task, source, *arguments):
        self.asked.append((task, source.text))
        self.meanwhile(task, source.text)
        if "#" in source.text:
            raise LimitError("it needs too much time")
        if "!" in source.text or not source.text.strip():
            raise InvalidSchemaError(f"cannot parse {source.text}")
        return getattr(self, task)(source, *arguments)

    def text(self, source, normalize):
        if normalize and "?" in source.text:
            raise InvalidSchemaError("it has no normal form")
        text = source.text.replace(" ", "")
        return "".join(sorted(text)) if normalize else text

    def spellings(self, source, normalize):
        text = self.text(source, normalize=False)
        return [("text", text), ("normal", "".join(sorted(text)))][: 1 + normalize]

    def earlier_texts(self, source, normalize):
        return [self.text(source, normalize).replace("*", "+")]

    def check_new(self, source, defaults, *earlier):
        has_new_name = "-" in source.text and not any("-" in each.text for each in earlier)
        if has_new_name or (defaults and "?" in source.text):
            raise InvalidSchemaError("it has an invalid name or default")

    def formatted(self, source, form):
        return "".join(text for _, text in source.imports) + source.text if form == "resolved" else None

    def problems(self, reader, writer):
        return [Problem("MISSING", "/", each) for each in sorted(set(writer.text) - set(reader.text))]


class LetterRegistry(Registry):
    """A refused request returns its error code."""

    def __init__(self):
        super().__init__()
        self.parser = Letters()

    async def register(self, subject, text, query="", **more):
        return _version_and_id(await self(f"POST /subjects/{subject}/versions{query}", {"schema": text, **more}))

    async def look_up(self, subject, text, query="", **more):
        return _version_and_id(await self(f"POST /subjects/{subject}{query}", {"schema": text, **more}))

    async def expect(self, *steps):
        """Each step has a request line, perhaps a body, and the answer."""
        for line, *body, answer in steps:
            assert await self(line, *body) == answer, (line, body)

    async def field(self, name, path):
        """One field of the answer to a GET, or of each of its items."""
        answer = await self(f"GET {path}")
        if isinstance(answer, list):
            return [each[name] for each in answer]
        return answer.get(name) if isinstance(answer, dict) else answer


def _version_and_id(answer):
    return (answer["version"], answer["id"]) if isinstance(answer, dict) else answer


def to(subject, version=1, name=None):
    """A reference."""
    return {"name": name or subject, "subject": subject, "version": version}


def properties(**values):
    return {"properties": values}
