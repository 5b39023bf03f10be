"""Applies the commands of backups and restores. Pure. Invariant: only a running restore has marked topics."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import NoteSaved, SetRestore
from raftkafka.model.backup import RestoreState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.slices import sliced


def note_saved(draft: Draft, _: RaftIndex, command: NoteSaved) -> ErrorCode:
    if command.saved.number < draft.backup.saved.number:
        return ErrorCode.INVALID_UPDATE_VERSION
    draft.backup = replace(draft.backup, saved=command.saved)
    return ErrorCode.NONE


def set_restore(draft: Draft, _: RaftIndex, command: SetRestore) -> ErrorCode:
    running, new = draft.backup.running, command.restore
    if (running and running.restore_id) != (None if new.state is RestoreState.RUNNING else new.restore_id):
        return ErrorCode.INVALID_UPDATE_VERSION
    if any(each.mirror is not None and each.mirror.is_restoring for each in sliced(draft.topics.values())):
        return ErrorCode.POLICY_VIOLATION
    draft.backup = replace(draft.backup, restore=new)
    return ErrorCode.NONE
