"""The batches and markers of a transactional producer."""

from __future__ import annotations


def write(table, sequence=0, *, producer=1, epoch=0, transactional=True):
    table.note(producer, epoch, sequence, table.end, table.end, 7, transactional)


def mark(table, *, producer=1, epoch=0, time_ms=7):
    table.note_marker(producer, epoch, table.end, time_ms, commits=True, coordinator_epoch=3)
