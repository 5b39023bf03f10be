"""Collects the findings of a survey, and joins those that differ only in the name that they concern. Pure."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from raftkafka.model.api.links import LinkFinding
from raftkafka.model.errors import ApiError, ErrorCode

NAMES_SHOWN: Final = 20
SENTENCES_MAX: Final = 100
"""Of the warnings of one kind. A sentence may have a value in it that differs for each topic."""
SCHEMAS_MAX: Final = 1_000
"""The limit for the kind `schemas`, in which each schema has a sentence."""

_ORDER: Final = ("connection", "topic", "rights", "promotion", "group", "config")


class Findings:
    """What the steps of one survey have found. The result does not depend on which step ends first."""

    def __init__(self) -> None:
        self._found: dict[str, dict[tuple[str, ErrorCode, str], set[str]]] = {}
        """By kind, the names that each sentence, code and noun concerns."""

    def __bool__(self) -> bool:
        return bool(self._found)

    def note(self, kind: str, text: str, code: ErrorCode = ErrorCode.NONE, **subject: str) -> None:
        """`subject` is a noun with a name, such as `topic="orders"`. A `code` prevents the link."""
        noun, name = next(iter(subject.items()), ("", ""))
        sentences = self._found.setdefault(kind, {})
        most = SCHEMAS_MAX if kind == "schemas" else SENTENCES_MAX
        if not code and len(sentences) >= most and (text, code, noun) not in sentences:
            text = "more findings of this kind are not shown"
            noun = ""
        sentences.setdefault((text, code, noun), set()).add(name)

    def refused(self, topic: str, error: ApiError, right: str) -> None:
        """The source has refused a request about a topic, which needs this right."""
        if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            self.note("rights", f"the link's user lacks the permission {right} at the source", error.code, topic=topic)
        else:
            self.note("topic", f"cannot be examined now ({error.code.name})", topic=topic)

    def unread(self, kind: str, subject: str, error: ApiError, right: str) -> None:
        """A comparison is left out, because a request has failed that needs this right on the source's cluster."""
        why = error.code.name
        if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            why = f"the link's user lacks the permission {right} on that cluster"
        self.note(kind, f"{subject} cannot be compared with this cluster ({why})")

    def listed(self) -> tuple[LinkFinding, ...]:
        """Errors come first."""
        findings = [
            LinkFinding(kind=kind, error_code=code, message=f"{_listed(noun, names)}: {text}" if noun else text)
            for kind, sentences in self._found.items()
            for (text, code, noun), names in sentences.items()
        ]
        return tuple(sorted(findings, key=_rank))


def _rank(finding: LinkFinding) -> tuple[bool, int, str, str]:
    position = _ORDER.index(finding.kind) if finding.kind in _ORDER else len(_ORDER)
    return not finding.error_code, position, finding.kind, finding.message


def _listed(noun: str, names: Collection[str]) -> str:
    # Each user needs an action of the operator, so far more of them are shown.
    limit = NAMES_SHOWN * (25 if noun == "user" else 1)
    shown = ", ".join([repr(each[:100]) for each in sorted(names)[:limit]])[:30_000]
    more = f" and {len(names) - limit} more" if len(names) > limit else ""
    plural = "s" if len(names) > 1 else ""
    return f"{noun}{plural} {shown}{more}"
