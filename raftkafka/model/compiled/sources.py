"""The modules that Cython compiles. Each is an ordinary `.py` file, with its C types in a `.pxd` beside it.

The build and the loader share this file. `setup.py` runs it, so it imports nothing from the package.
"""

from __future__ import annotations

import os
import sys
import zlib

_PACKAGE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

SOURCES = (
    "raftkafka.adapters.disk.device_sync",
    "raftkafka.adapters.disk.run_loop",
    "raftkafka.adapters.metrics.histogram",
    "raftkafka.broker.fetch.answer",
    "raftkafka.broker.fetch.delayed",
    "raftkafka.broker.fetch.fetching",
    "raftkafka.broker.fetch.memory",
    "raftkafka.broker.fetch.request",
    "raftkafka.broker.fetch.row_checks",
    "raftkafka.broker.fetch.watch",
    "raftkafka.broker.partitions.targets",
    "raftkafka.broker.produce.commits",
    "raftkafka.broker.produce.producing",
    "raftkafka.broker.produce.row_checks",
    "raftkafka.broker.responses.timeouts",
    "raftkafka.cli.commands.consume.formats",
    "raftkafka.client.producer.appending",
    "raftkafka.client.producer.futures",
    "raftkafka.coordinators.groups.committing",
    "raftkafka.coordinators.rules.groups.commits",
    "raftkafka.handlers.apis.offset_lookup",
    "raftkafka.listeners.clients.driver.commit",
    "raftkafka.listeners.clients.driver.driver",
    "raftkafka.listeners.clients.driver.fetch",
    "raftkafka.listeners.clients.driver.produce",
    "raftkafka.listeners.clients.driver.round",
    "raftkafka.listeners.clients.driver.server",
    "raftkafka.listeners.clients.outlet",
    "raftkafka.listeners.clients.responses",
    "raftkafka.listeners.receive_buffers",
    "raftkafka.model.commit_table",
    "raftkafka.model.fetch_table",
    "raftkafka.model.table",
    "raftkafka.record.batch_cursor",
    "raftkafka.record.epoch_stamps",
    "raftkafka.record.framing",
    "raftkafka.record.kept",
    "raftkafka.record.key_map",
    "raftkafka.record.layout",
    "raftkafka.record.lz4_frames",
    "raftkafka.record.outline",
    "raftkafka.record.produce_table",
    "raftkafka.record.produced",
    "raftkafka.record.scanning",
    "raftkafka.record.searching",
    "raftkafka.record.sifting",
    "raftkafka.record.walk",
    "raftkafka.storage.replica.append_rules",
    "raftkafka.storage.replica.append_state",
    "raftkafka.storage.replica.producer_entry",
    "raftkafka.storage.replica.sequences",
    "raftkafka.storage.replica.waiters",
    "raftkafka.storage.append.appender",
    "raftkafka.storage.journal.entries",
    "raftkafka.storage.read.planned_read",
    "raftkafka.storage.read.runs",
    "raftkafka.storage.segment.segment_end",
    "raftkafka.storage.segment.write_cache",
    "raftkafka.wire.kafka.commit",
    "raftkafka.wire.kafka.cursor",
    "raftkafka.wire.kafka.fetch",
    "raftkafka.wire.kafka.list_offsets",
    "raftkafka.wire.kafka.output",
    "raftkafka.wire.kafka.produce",
)

RUNTIME = "raftkafka.model.compiled._cython"
"""Cython's own support code. It has no source, and is built once instead of into every module."""
STAMP = "raftkafka.model.compiled._stamp"
"""The build generates this module. Its `CHECKSUMS` are those of the files from which the others were compiled."""
GENERATED = "raftkafka/model/compiled/generated.zip"
"""The C of all modules, each as `NAME.c`. With it, a machine that has no Cython can compile them."""
C_FLAGS = ("-O3", "-g0", "-DNDEBUG", "-fwrapv")
UNSUITABLE = "this interpreter is not supported; install CPython 3.15 with the GIL"


def suits_interpreter() -> bool:
    """The modules rely on the GIL, and Cython's code on the layout of the objects of a version that it knows."""
    return sys.implementation.name == "cpython" and sys.version_info[:2] == (3, 15) and "t" not in sys.abiflags


def checksums() -> dict[str, int]:
    """The CRC32 of each file that goes into the compiled modules, by its path in the package. Raises OSError."""
    paths = ["/".join(name.split(".")[1:]) + suffix for name in SOURCES for suffix in (".py", ".pxd")]
    shared = sorted(os.listdir(os.path.join(_PACKAGE, "model/compiled")))
    paths += [f"model/compiled/{name}" for name in shared if name.endswith((".pxd", ".h"))]
    found = {}
    for path in paths:
        with open(os.path.join(_PACKAGE, path), "rb", buffering=0) as file:
            found[path] = zlib.crc32(file.read())
    return found
