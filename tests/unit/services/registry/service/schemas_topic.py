"""The leader of `_schemas`, in memory."""

from __future__ import annotations

import asyncio
import json
from uuid import UUID

from raftkafka.model.api.registry import SyncSchemasResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_records


class SchemasTopic:
    """It keeps one batch for each offset, and appends only what was decided on the whole log."""

    def __init__(self):
        self.topic_id = UUID(int=7)
        self.batches = []
        self.link = None
        self.batches_per_read = 100
        self.is_down = False
        self.reports_deletion = False
        self.requests = []
        self.delay_s = lambda request: 0.001
        """The time that a response travels."""
        self.before = lambda request: None
        self.after = lambda request: None

    def append(self, key, value):
        self.batches.append(bytes(encode_records([(key, value, 0, ())], base_offset=len(self.batches))))

    def put(self, key, value):
        self.append(json.dumps(key).encode(), value and json.dumps(value).encode())

    def store(self, subject, schema_id, text="a", number=1):
        """A `text` of None removes the version."""
        key = {"keytype": "SCHEMA", "subject": subject, "version": number}
        self.put(key, text and {"id": schema_id, "schema": text})

    def replace(self):
        """Delete the topic, and create another of its name."""
        self.topic_id, self.batches = UUID(int=self.topic_id.int + 1), []

    async def sync(self, request):
        self.requests.append(request)
        self.before(request)
        response = self._response(request)
        await asyncio.sleep(self.delay_s(request))
        self.after(request)
        return response

    def _response(self, request):
        if self.is_down:
            code = ErrorCode.LEADER_NOT_AVAILABLE
            return SyncSchemasResponse(
                error_code=code, error_message="it has no leader", starts_over=self.reports_deletion
            )
        continues = request.topic_id == self.topic_id
        is_written = bool(request.changes) and continues and request.offset == len(self.batches)
        for row in request.changes if is_written else ():
            self.append(*row)
        offset = request.offset if continues else 0
        batches = self.batches[offset : offset + self.batches_per_read]
        return SyncSchemasResponse(
            topic_id=self.topic_id,
            is_written=is_written,
            starts_over=not continues,
            batches=b"".join(batches),
            next_offset=offset + len(batches),
            end_offset=len(self.batches),
            link=self.link,
        )
