"""Trails for tests: each extent has ten offsets, and its first offset as its token."""

from raftkafka.storage.backup.trail import ROW, Extent, Trail

DEFAULTS = {"is_shared": True, "generation": 1, "written_s": 0, "position": 0, "size": 100, "crc": 0, "epoch": 0}


def row(start, **fields):
    return ROW.pack(*Extent(**DEFAULTS | {"token": start, "start": start, "end": start + 10} | fields))


def trail(start, end, **fields):
    rows = b"".join(map(row, range(start, end, 10)))
    return Trail(start, end, is_whole=True, since_ms=5, rows=rows)._replace(**fields)
