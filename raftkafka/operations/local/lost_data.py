"""Keeps `rk up` from founding an empty cluster in a directory that has had one."""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path

from raftkafka.model.errors import StartupError
from raftkafka.operations.local.edits import NodeFile
from raftkafka.operations.local.layout import NodePlace


def founding_order(directory: Path, places: Sequence[NodePlace], *, founds_again: bool) -> list[str]:
    """The lines that the nodes' settings need for this start. Raises StartupError."""
    marks = list(directory.glob(".node-*.properties.joined-*"))
    if not (directory / "cluster.secret").exists() and not places[0].properties.exists():
        # `rm -r DIRECTORY/*` has removed the cluster, and left the hidden files.
        while marks:
            marks.pop().unlink()
    with_data = [each for each in places if _has_joined(each)]
    if founds_again and with_data:
        raise StartupError(
            f"--found-again is for a cluster that has lost all its data, but {with_data[0].directory} has some: "
            "leave the option out, or move that directory away"
        )
    if founds_again:
        return [f"cluster.found.again={time.time_ns() // 1_000_000}"]
    if not with_data and (marks or any(map(_was_ready, places))):
        for place in places:
            NodeFile(place.properties).check_log_directory(place.directory)  # The data may be there.
        raise StartupError(
            f"{directory} has had a cluster, but {', '.join(each.directory.name for each in places)} in it "
            f"{'have' if len(places) > 1 else 'has'} no data: mount the disk or put the data back; to give up that data and "
            "begin an empty cluster, add --found-again"
        )
    return []


def _has_joined(place: NodePlace) -> bool:
    """A node that only waited for its cluster has left files too, but they name no cluster."""
    try:
        lines = (place.directory / "meta.properties").read_bytes().splitlines()
    except FileNotFoundError:
        return any(place.directory.glob("*/*.log"))
    return b"cluster.id=" not in lines


def _was_ready(place: NodePlace) -> bool:
    """Releases up to 0.6.0 left no marks, but their logs show a cluster."""
    if not place.log.exists():
        return False
    ready = f"node {place.node_id} is ready".encode()
    with place.log.open("rb") as log:
        return any(ready in line for line in log)
