"""Plays a story on a new cluster, and returns its faults.

An exception that a node contains counts as a fault, and so does a command or record that is stopped just before it is
written: the decision itself must refuse the value.
"""

from __future__ import annotations

import logging
from contextlib import contextmanager
from typing import NamedTuple

from tests.extremes import (  # noqa: F401 - they register their stories
    backup_stories,
    coordinator_stories,
    metadata_stories,
    tier_stories,
)
from tests.extremes.site import NodeEndedError, Site, described
from tests.extremes.story import STORIES
from tests.extremes.values import Values


class Outcome(NamedTuple):
    """`unreached` are the story's APIs that never succeeded."""

    faults: list[str]
    unreached: set[str]


def run(name: str, seed: int) -> Outcome:
    play, site = STORIES[name], Site(Values(seed))
    if play.has_store or play.has_backup:
        site.add_store(has_backup=play.has_backup)

    async def scenario():
        try:
            await site.start()
            for _ in range(play.rounds):
                await play(site)
                site.check_snapshot()
            await site.check_restart()
        except (NodeEndedError, AssertionError) as error:
            site.faults.append(f"after {site.last}: {described(error)}")

    with _watching_logs(site):
        site.world.loop.run(scenario())
    errors = [f"{message[:100]}: {error and described(error)}" for _, message, error in site.world.loop.errors]
    ends = [each for world in (site.world, *site.world.neighbors) for each in world.history.unexpected]
    return Outcome(list(dict.fromkeys([*errors, *ends, *site.faults])), play.apis - site.accepted)


@contextmanager
def _watching_logs(site):
    """Nodes log an error for a record that they cannot read, and a warning for a malformed message of another node."""

    class Watch(logging.Handler):
        def emit(self, record):
            blames_a_member = "a member's subscription or assignment is malformed" in record.getMessage()
            if record.levelno >= logging.ERROR or ("malformed" in record.getMessage() and not blames_a_member):
                cause = described(record.exc_info[1]) if record.exc_info else ""
                site.faults.append(f"after {site.last}: {record.getMessage()[:200]!r} {cause}")

    logger = logging.getLogger("raftkafka")
    handlers, propagate, level = logger.handlers, logger.propagate, logger.level
    logger.handlers, logger.propagate = [Watch()], False
    logger.setLevel(logging.WARNING)
    try:
        yield
    finally:
        logger.handlers, logger.propagate = handlers, propagate
        logger.setLevel(level)
