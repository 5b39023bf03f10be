"""Compares the two clusters while the run goes on: what the target still lacks, and how their metadata differs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from raftkafka.metadata.image import Image
from raftkafka.model.api.links import DescribedLink, MirrorState
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.links.history import Line, Place
from tests.simulation.links.lines import Commit, commits_of, decided, has_diverged
from tests.simulation.links.sites import EVENTS, LEDGER, Sites, places_of
from tests.simulation.links.source_operator import CONFIG
from tests.simulation.world import World


def settings_of(image: Image) -> dict[str, Any]:
    """What the source's operator changes."""
    events = image.topic_by_name(EVENTS)
    return {
        CONFIG: None if events is None else events.configs.get(CONFIG),
        "ACLs": set(image.acls),
        "quotas": {entity: dict(values) for entity, values in image.client_quotas.items()},
    }


def agreed_settings(world: World) -> dict[str, Any] | None:
    """None unless every node runs and has the newest settings: a link may ask any of them."""
    newest = settings_of(world.newest_image)
    running = [each.node for each in world.nodes.values() if each.is_up and each.node and each.node._parts]
    agree = len(running) == len(world.nodes) and all(settings_of(each.image) == newest for each in running)
    return newest if agree else None


def unlike_settings(sites: Sites) -> Iterator[str]:
    there, here = settings_of(sites.source.newest_image), settings_of(sites.target.newest_image)
    for name, value in there.items():
        if here[name] != value:
            yield f"{name}: {here[name]} at the target, {value} at the source"


def lacking(sites: Sites, link: DescribedLink) -> Iterator[str]:
    """Empty once the link has caught up with a source at rest, says so, and has stopped what has diverged."""
    history = sites.history
    described = {each.name: each for each in link.topics}
    offsets = [_latest_offsets(lines[OFFSETS_TOPIC, 0]) for lines in (history.source, history.target)]
    for place in places_of(sites.source):
        topic, copies = described.get(place[0]), history.target.get(place)
        if topic is None or not copies:
            yield f"the target lacks {place}"
        elif topic.state is MirrorState.STOPPED:
            if not topic.problem:
                yield f"{topic.name} has stopped without a reason"
        elif has_diverged(history, place):
            yield f"{place} has diverged, and is {topic.state.name}"
        elif (end := copies[-1].end) != sites.source_end(place) or topic.lag:
            yield f"{place} ends at {end} of {sites.source_end(place)}, with a lag of {topic.lag}: {topic.problem}"
        elif (start := _log_start(sites.target, place)) < (wanted := _log_start(sites.source, place)):
            yield f"{place} starts at {start}, and at the source at {wanted}"
        elif place[0] not in history.rewritten:
            for key, there in offsets[0].items():
                offset, here = wanted if there.is_start else there.offset, offsets[1].get(key)
                if key[1] == place and (here is None or here.offset != min(offset, end)):
                    yield f"{key} is at {here and here.offset}, and at the source at {offset}"


def has_open_transaction(sites: Sites) -> bool:
    """In the target's copy."""
    lines = [line for place in places_of(sites.target, LEDGER) for line in sites.history.target.get(place, ())]
    return any(decided(each.batches)[1] for each in lines)


def _latest_offsets(lines: list[Line]) -> dict[tuple[str, Place], Commit]:
    return {(each.group, each.place): each for line in lines for each in commits_of(line)}


def _log_start(world: World, place: Place) -> int:
    replicas = [each for node in world.nodes.values() for each in node.partitions() if each.name == place]
    return max([each.earliest_offset for each in replicas if each.is_leader], default=0)
