"""The rights for Fetch. A session and a delayed fetch outlast their request, so each attempt asks here (A1)."""

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.handlers.authorization.dispatch import LOOK_S, METADATA_WAIT_S, NOT_READY
from raftkafka.handlers.authorization.permits import Permits
from raftkafka.model.api import name_of
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_table import FetchRow, FetchTable
from raftkafka.model.rights import AclOperation, AclResourceType

_NONE: Final = ErrorCode.NONE


class ReadRights:
    """Implements `fetch.checks.Rights`."""

    def __init__(self, permits: Permits) -> None:
        self._permits = permits
        self._waiting: set[asyncio.Future[None]] = set()

    def is_undecided(self, context: RequestContext) -> bool:
        return self._permits.is_undecided(context)

    def why_not_read(self, context: RequestContext, row: FetchRow) -> ErrorCode:
        """An id without a name passes, because the check of the row refuses it."""
        readable = self._permits.granted(context).readable
        if row.topic_id in readable or context.is_node:
            return _NONE
        access = self._permits.access(context, name_of(Fetch))
        name = access.topic_name(row.topic_id) or (None if row.kept is None else row.kept.deleted_topic)
        if name is None:
            return _NONE
        code = access.why_not(AclOperation.READ, AclResourceType.TOPIC, name)
        if code is _NONE and row.topic_id in access.image.topics:  # a client chooses the names of absent ones
            readable.add(row.topic_id)
        return code

    def serve_once_decided(self, context: RequestContext, table: FetchTable, serve: Callable[[], object]) -> None:
        """Let the table wait until the node has read the ACLs."""
        task = asyncio.ensure_future(self._once_decided(context, table, serve))
        table.is_waiting, table.on_cancel = True, task.cancel
        self._waiting.add(task)
        task.add_done_callback(self._waiting.discard)

    async def _once_decided(self, context: RequestContext, table: FetchTable, serve: Callable[[], object]) -> None:
        until = asyncio.get_running_loop().time() + METADATA_WAIT_S
        try:
            while self.is_undecided(context) and asyncio.get_running_loop().time() < until:
                await sleep(LOOK_S)
            if not self.is_undecided(context):
                table.may_pause = True
                await in_slices(serve)
                return
            table.failure = ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, NOT_READY)
        except Exception as error:  # noqa: BLE001 - a bug: the connection logs it and closes
            table.failure = error
        table.finish()
