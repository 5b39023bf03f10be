"""`rk up --load`: loads a capture once, so that the same command can start the cluster again.

Invariant: the note of an unfinished load and the staged files stay until all records and offsets are there, so
the next `rk up` can finish a load that was interrupted at any step. A load that is refused would be refused again, so it is
given up: its error says so, and the next `rk up` starts.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from raftkafka.client.admin.admin import Admin
from raftkafka.model.errors import ApiError, RaftKafkaError
from raftkafka.operations.capture.contents import Capture, CaptureError
from raftkafka.operations.capture.loading import CLIENT_ID, is_staged, loading_errors, remove_staged, serve, stage
from raftkafka.operations.local.layout import NodePlace
from raftkafka.operations.local.unfinished_load import UnfinishedLoad
from raftkafka.operations.terminal.output import line


async def load_once(capture: Capture, directory: Path, places: Sequence[NodePlace], options: Mapping[str, Any]) -> None:
    """Load the capture unless an earlier run has done so. `options` are those of the client. Raises CaptureError."""
    unfinished = UnfinishedLoad(directory)
    try:
        with loading_errors(capture):
            async with Admin(places[0].address, client_id=CLIENT_ID, **options) as admin:
                await _load(admin, capture, directory, {each.node_id: each.directory for each in places})
    except RaftKafkaError as error:
        if not unfinished.exists():
            raise
        raise CaptureError(f"{error}. The next rk up tries again. {unfinished.way_out}") from error


async def _load(admin: Admin, capture: Capture, directory: Path, log_dirs: Mapping[int, Path]) -> None:
    mark, unfinished = directory / f"capture-{capture.checksum:08x}.loaded", UnfinishedLoad(directory)

    # Topic ids distinguish the loaded topics from later ones of the same names.
    async def topic_ids() -> dict[str, str]:
        return {each.name: each.topic_id.hex() for each in await admin.known_topics(capture.topics)}

    def clean_up() -> None:
        remove_staged(log_dirs)
        unfinished.end()

    existing = await topic_ids()
    if existing and mark.exists() and set(mark.read_text(encoding="ascii").split()) == set(existing.values()):
        clean_up()
        line(f"{capture.path} is already loaded; to start over, choose another --data-dir")
        return
    if existing and not unfinished.exists():
        raise CaptureError(
            f"cannot load {capture.path}: topic {min(existing)!r} already exists in {directory}; choose another --data-dir"
        )
    try:
        if not existing:
            unfinished.begin(capture)
            with loading_errors(capture):  # no topic has been created yet, so a disk error also ends the load
                await stage(capture, log_dirs)
        elif not is_staged(log_dirs):
            raise CaptureError(f"cannot load {capture.path}: topic {min(existing)!r} already exists")
        await serve(admin, capture, log_dirs, topics=[each for each in capture.topics if each not in existing])
    except (ApiError, CaptureError) as error:
        if isinstance(error, ApiError) and error.code.retriable:
            raise  # the topics may still be created, and then need their files
        clean_up()
        why = error if isinstance(error, CaptureError) else f"cannot load {capture.path}: {error}"
        raise CaptureError(
            f"{why}. The load is given up, and rk up without --load starts the cluster. Those of the capture's topics that "
            "exist may lack records or group offsets; to load it again, choose another --data-dir"
        ) from error
    mark.write_text("\n".join((await topic_ids()).values()), encoding="ascii")
    clean_up()
    line(f"loaded {capture.summary} from {capture.path}")
