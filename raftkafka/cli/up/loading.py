"""`rk up --load`: loads a capture once, so that the same command can start the cluster again. Layer 5."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from raftkafka.capture.contents import Capture, CaptureError
from raftkafka.capture.loading import CLIENT_ID, load
from raftkafka.cli.output import line
from raftkafka.cli.up.layout import NodePlace
from raftkafka.client.admin.admin import Admin


async def load_once(capture: Capture, directory: Path, places: Sequence[NodePlace], options: Mapping[str, Any]) -> None:
    """Load the capture unless an earlier run has done so. `options` are those of the client. Raises CaptureError."""
    mark, bootstrap = directory / f"capture-{capture.checksum:08x}.loaded", places[0].address
    async with Admin(bootstrap, client_id=CLIENT_ID, **options) as admin:
        # Topic ids distinguish the loaded topics from later ones of the same names.
        async def topic_ids() -> dict[str, str]:
            return {each.name: each.topic_id.hex() for each in await admin.known_topics(capture.topics)}

        existing = await topic_ids()
        if not existing:
            await load(capture, bootstrap, {each.node_id: each.directory for each in places}, **options)
            mark.write_text("\n".join((await topic_ids()).values()), encoding="ascii")
            line(f"loaded {capture.summary} from {capture.path}")
        elif mark.exists() and set(mark.read_text(encoding="ascii").split()) == set(existing.values()):
            line(f"{capture.path} is already loaded; to start over, choose another --data-dir")
        else:
            raise CaptureError(
                f"cannot load {capture.path}: topic {min(existing)!r} already exists in {directory}; choose another --data-dir"
            )
