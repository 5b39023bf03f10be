"""Reads brokers and replicas from Kafka's znodes, and places new replicas as Kafka 2.4's tools do."""

from __future__ import annotations

import random
from collections.abc import Iterable, Mapping
from typing import Any, Final

from raftkafka.operations.kafka_scripts.options import Parsed
from raftkafka.operations.kafka_scripts.zookeeper.client import decoded, not_kafkas
from raftkafka.operations.kafka_scripts.zookeeper.session import Client, NoNodeError, ZookeeperError

TOPICS: Final = "/brokers/topics"

Assignment = dict[str, list[int]]
"""Replicas by partition number (a string in JSON)."""


def live_brokers(client: Client) -> list[int]:
    """Their ids, sorted."""
    return sorted(map(int, client.get_children("/brokers/ids")))


def racks(client: Client, parsed: Parsed, among: Iterable[int] | None = None) -> dict[int, str | None]:
    """The racks of the live brokers, optionally limited to `among`. A rack is None if racks are ignored.

    Raises ZookeeperError.
    """
    wanted = None if among is None else set(among)
    found: dict[int, str | None] = {}
    for node in live_brokers(client):
        if wanted is not None and node not in wanted:
            continue
        path = f"/brokers/ids/{node}"
        try:
            data, _ = client.get(path)
        except NoNodeError:  # the broker left after the listing
            continue
        found[node] = decoded(data, path).get("rack")
    if parsed.has("disable-rack-aware") or not any(found.values()):
        return dict.fromkeys(found)
    if None in found.values():
        raise ZookeeperError(
            "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica "
            "assignment without rack information."
        )
    return found


def partitions_of(document: Mapping[str, Any], path: str) -> Assignment:
    """The assignment in a topic's znode. Raises ZookeeperError if it is malformed."""
    found = document.get("partitions")
    if not isinstance(found, dict) or "0" not in found:
        raise not_kafkas(path)
    if not all(key.isdecimal() and isinstance(replicas, list) for key, replicas in found.items()):
        raise not_kafkas(path)
    return found


def replicas_of(client: Client, topics: Iterable[str]) -> dict[tuple[str, int], list[int]]:
    """The replicas of all partitions of these topics, sorted. Missing topics are skipped. Raises ZookeeperError."""
    found: dict[tuple[str, int], list[int]] = {}
    for topic in sorted(set(topics)):
        path = f"{TOPICS}/{topic}"
        try:
            data, _ = client.get(path)
        except NoNodeError:
            continue
        every = partitions_of(decoded(data, path), path)
        found |= {(topic, number): every[str(number)] for number in sorted(map(int, every))}
    return found


def placed(racks: Mapping[int, str | None], partitions: int, factor: int) -> list[list[int]]:
    """Assign leaders round-robin from a random broker, and spread replicas over all racks. Raises ZookeeperError."""
    if factor > len(racks):
        raise ZookeeperError(f"Replication factor: {factor} larger than available brokers: {len(racks)}.")
    nodes = list(racks)
    start, shift = random.randrange(len(nodes)), random.randrange(len(nodes))
    found = []
    for number in range(partitions):
        first = (start + number) % len(nodes)
        others = nodes[first + 1 :] + nodes[:first]
        # The shift changes on each pass, so that a leader does not always get the same followers.
        turn = (shift + number // len(nodes)) % max(1, len(others))
        others = others[turn:] + others[:turn]
        chosen = [nodes[first]]
        while len(chosen) < factor:
            used = [racks[each] for each in chosen]
            following = min(others, key=lambda each: used.count(racks[each]))
            others.remove(following)
            chosen.append(following)
        found.append(chosen)
    return found
