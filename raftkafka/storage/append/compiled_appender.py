"""The append in C, with `Appender` behind it for whatever the compiled code declines. Layer 2."""

from __future__ import annotations

from typing import Final

from raftkafka.compiled import COMPILED
from raftkafka.model.errors import StorageError
from raftkafka.model.ids import LeaderEpoch, TimestampMs
from raftkafka.ports.disk import Bytes
from raftkafka.replica.append_state import IS_COMPILED
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.append.appending import Appended

if IS_COMPILED:
    from raftkafka.compiled.append import _append

_new_tuple: Final = tuple.__new__


def appender_class() -> type[Appender]:
    return CompiledAppender if IS_COMPILED and COMPILED.get() else Appender


class CompiledAppender(Appender):
    """An appender with the same results, files and state as its base class."""

    __slots__ = ()

    def append_produced(
        self, records: memoryview, leader_epoch: LeaderEpoch, now_ms: TimestampMs, is_checked: bool = False
    ) -> Appended:
        try:
            fields = _append.append_produced(self, records, leader_epoch, now_ms, is_checked)
        except StorageError as error:
            self.note_failed_write(error)
            raise
        if isinstance(fields, bool):
            return super().append_produced(records, leader_epoch, now_ms, is_checked or fields)
        return _new_tuple(Appended, fields)

    def append_fetched(self, records: memoryview | bytes, now_ms: TimestampMs) -> Appended:
        try:
            fields = _append.append_fetched(self, records, self._epochs.latest, now_ms)
        except StorageError as error:
            self.note_failed_write(error)
            raise
        if fields is None:
            return super().append_fetched(records, now_ms)
        appended = _new_tuple(Appended, fields)
        if self.log_end_offset == appended.first_offset:  # valid, but without room
            self._check_sound()
            self._store_fetched(records, appended, now_ms)
        elif self.producers.end < self.log_end_offset:
            self._note_producers(records)
        return appended

    def _index(self, records: Bytes) -> None:
        _append.index(self.segment, records)

    def _note_ordinary(self, table: ProducerTable, records: Bytes) -> int:
        return _append.note(table, records)
