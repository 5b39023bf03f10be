"""What the controller's services for links and the backup need of this cluster."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from random import Random

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.controller.disk_watch import DiskWatch
from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import TopicId
from raftkafka.ports.peer import Peers
from raftkafka.ports.registry import SchemaCheck
from raftkafka.ports.source import Sources

Plan = Callable[[Image], Iterable[Command]]


@frozen
class ControllerContext:
    """The parts of this node that these services use. `create_offsets_topic` returns once it has tried."""

    store: MetadataStore
    live: LiveSettings
    peers: Peers
    sources: Sources
    submit: Callable[[Decide], Awaitable[Response]]
    create_offsets_topic: Callable[[], Awaitable[None]]
    new_topic_id: Callable[[], TopicId]
    random: Random
    disks: DiskWatch
    new_schema_check: Callable[[], SchemaCheck]

    async def commit(self, plan: Plan) -> None:
        """Commit the commands that `plan` derives from the image at their turn. Raises ApiError."""
        await self.submit(lambda image: Decision(commands=tuple(plan(image)), respond=lambda _: Response()))
