"""Preferred leader elections."""

from __future__ import annotations

from typing import Annotated, Final

from raftkafka.console.api.reassignments import MOVES_MAX, NamedPartition, existing
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says, Size
from raftkafka.model.api.elections import ElectionType
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen


@frozen
class Elect:
    partitions: Annotated[
        tuple[NamedPartition, ...] | None, Size(1, MOVES_MAX), Says("null selects all partitions that need an election")
    ] = None


@frozen
class Elected:
    topic: str
    partition: int
    error: Annotated[str | None, Says("ELECTION_NOT_NEEDED, PREFERRED_LEADER_NOT_AVAILABLE, ...")]


@frozen
class Elections:
    results: tuple[Elected, ...]


ROUTES: Final = Routes()


@ROUTES.add("POST", "/elections/preferred", "Elect the first replica of each partition as its leader, if it is in sync")
async def elect_preferred(call: Call[NoQuery, Elect]) -> Elections:
    context, wanted = call.context, call.body.partitions
    named = None if wanted is None else list(await existing(context, wanted))
    admin = await context.admin()
    outcomes = await admin.elect_leaders(ElectionType.PREFERRED, named)
    shown = {each.name for each in await context.broker.topics()}
    return Elections(
        results=tuple(
            Elected(
                topic=key.topic,
                partition=key.partition,
                error=None if each.error_code is ErrorCode.NONE else each.error_code.name,
            )
            for key, each in sorted(outcomes.items())
            if key.topic in shown
        )
    )
