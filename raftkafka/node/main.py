"""Runs one node in the foreground, as under systemd: settings, logging, event loop, signals and exit code.

A problem that an operator can fix (a wrong setting, a port in use, a damaged journal) produces clear lines on
stderr, never a traceback. The exit code is 78 if the settings must be edited, so that systemd does not restart the
node, and otherwise 1.
"""

from __future__ import annotations

import asyncio
import faulthandler
import logging
import os
import signal
import sys
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from logging.handlers import WatchedFileHandler
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

import uvloop

from raftkafka._cgroups import memory_limit_bytes
from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.system.allocator import keep_large_buffers
from raftkafka.adapters.system.journal import JournalHandler, goes_to_journal
from raftkafka.adapters.system.log_format import EscapingFormatter, log_uncaught_errors, stderr_handler
from raftkafka.adapters.system.service_manager import ServiceManager
from raftkafka.adapters.system.settings_files import load_file
from raftkafka.adapters.system.thread_pool import ThreadPool
from raftkafka.broker.access.audit import AUDIT_LOG
from raftkafka.model.errors import ConfigurationError, RaftKafkaError
from raftkafka.model.escaping import printable
from raftkafka.node.collector import Collector
from raftkafka.node.descriptors import files_within, raise_limit, within_limit
from raftkafka.node.disk_watchdog import DiskWatchdog
from raftkafka.node.founding import with_founding, with_mark_file
from raftkafka.node.founding_check import FoundingCheck
from raftkafka.node.lifecycle import Node
from raftkafka.node.lone_broker import as_only_broker
from raftkafka.node.loop_errors import LoopErrors
from raftkafka.node.memory import within_memory
from raftkafka.node.own_names import wait_for_own_names
from raftkafka.node.refusals import blames_settings
from raftkafka.node.secret_files import warn_of_byte_order_marks, with_secrets
from raftkafka.node.status_line import status_line
from raftkafka.node.supervision import Supervision
from raftkafka.settings.load import UnusableSettingsError
from raftkafka.settings.values import Origin, Settings

_log = logging.getLogger("raftkafka.node")

CONFIGURATION_EXIT: Final = 78
"""EX_CONFIG of sysexits.h. The systemd unit does not restart a node that exits with it."""
_STDERR: Final = 2

Alongside = Callable[[Node], Coroutine[Any, Any, None]]


def load_settings(path: str, overrides: Mapping[str, str] = MappingProxyType({})) -> Settings:
    """Load a `server.properties`, apply the overrides, and read the cluster secret from its file.

    Raises:
        ConfigurationError: the message names the file and, if known, the line.
    """
    try:
        content = read_bounded(path, SETTINGS)
    except OSError as error:
        raise ConfigurationError(f"{path}: cannot be read: {error.strerror}") from error
    loaded = load_file(content, source=path, overrides=overrides)
    for note in loaded.notes:
        _log.warning("%s", note)
    return with_secrets(loaded.settings)


def run_broker(path: str, overrides: Mapping[str, str] = MappingProxyType({}), *, folder_lasts: bool = True) -> int:
    """Run the node configured in `path` until SIGTERM or SIGINT, and return the exit code. `overrides` take precedence.

    `folder_lasts` tells whether the next start finds what this one writes beside `path`.
    """
    configure_logging()
    try:
        settings = load_settings(path, overrides)
    except ConfigurationError as error:
        return refuse(error)
    if folder_lasts:
        settings = with_mark_file(settings, path, overrides)
    origin = Origin(path=Path(path), overrides=tuple(overrides.items()))
    return run_settings(with_founding(replace(settings, origin=origin), os.environ))


def run_settings(settings: Settings, *, alongside: Alongside | None = None) -> int:
    """Run one node until SIGTERM or SIGINT. Return 0 after a clean stop, 78 for unusable settings, and 1 for other
    failures. `alongside` runs as a task of the started node, and an error that it raises stops the node.
    """
    configure_logging()
    for handler in logging.getLogger().handlers:
        if isinstance(handler, JournalHandler):
            handler.node_id = settings.node_id
    _open_audit_log(settings.audit_log_file)
    warn_of_byte_order_marks(settings)
    if not faulthandler.is_enabled():
        # systemd's watchdog kills a stuck loop with SIGABRT; this prints where it was stuck.
        faulthandler.enable()
    manager = ServiceManager.from_environment(os.environ, process_id=os.getpid())
    supervision = Supervision(manager)
    try:
        descriptors = raise_limit()
        settings = within_memory(within_limit(settings, descriptors), memory_limit_bytes())
        with as_only_broker(settings):
            keep_large_buffers()
            uvloop.run(_run(settings, OsDisk(files_max=files_within(descriptors)), supervision, alongside))
    except RaftKafkaError as error:
        supervision.failed(str(error))
        return refuse(error)
    finally:
        if manager is not None:
            manager.close()
    return 0


def _open_audit_log(path: Path | None) -> None:
    """Write the audit log to a separate file, which log rotation may move at any time."""
    if path is None:
        return
    try:
        handler = WatchedFileHandler(path, encoding="utf-8")
    except OSError as error:
        _log.error("audit.log.file %s: cannot be opened: %s; audit lines go to the node's log", path, error.strerror)
        return
    handler.setFormatter(EscapingFormatter())
    AUDIT_LOG.addHandler(handler)
    AUDIT_LOG.propagate = False


def refuse(error: RaftKafkaError) -> int:
    """Print why the node does not run, and return the exit code."""
    journal = any(isinstance(handler, JournalHandler) for handler in logging.getLogger().handlers)
    lines = [each.sentence for each in error.errors] if isinstance(error, UnusableSettingsError) else [str(error)]
    for line in lines:
        if journal:
            _log.critical("rk broker: %s", line)
        else:
            sys.stderr.write(f"rk broker: {printable(line)}\n")
    return CONFIGURATION_EXIT if blames_settings(error) else 1


async def _run(settings: Settings, disk: OsDisk, supervision: Supervision, alongside: Alongside | None) -> None:
    loop = asyncio.get_running_loop()
    # As many threads as asyncio's own pool has, which never ends one.
    loop.set_default_executor(ThreadPool(min(32, (os.cpu_count() or 1) + 4), "work"))
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop.set)
    founding = FoundingCheck(settings, disk)
    node = Node(settings, disk=disk)
    loop.set_exception_handler(LoopErrors(node.task_failed))
    watchdog = DiskWatchdog(
        timeout_s=settings.log.disk_hang_timeout_ms / 1000,
        hang=node.disk_hang,
        is_stopping=stop.is_set,
        on_blocked=supervision.blocked_by_disk,
    )
    with supervision, watchdog, closing(founding):
        supervision.starting()
        await _unless_stopped(_prepare(node, founding), stop)
        if stop.is_set():
            return
        await node.start()
        collector = Collector()
        with node.own_problems():
            collector.start()
        supervision.ready(lambda: status_line(node))
        try:
            await _until_stopped(node, stop, supervision, [founding.follow, *filter(None, [alongside])])
        finally:
            collector.stop()


async def _prepare(node: Node, founding: FoundingCheck) -> None:
    await wait_for_own_names(node.settings)
    node.settings = await founding.settings_for_start()


async def _unless_stopped(work: Coroutine[Any, Any, None], stop: asyncio.Event) -> None:
    working, stopped = asyncio.create_task(work), asyncio.create_task(stop.wait())
    done, pending = await asyncio.wait({working, stopped}, return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    if working in done:
        working.result()


async def _until_stopped(
    node: Node, stop: asyncio.Event, supervision: Supervision, alongside: Sequence[Alongside]
) -> None:
    loop = asyncio.get_running_loop()
    stopped = loop.create_task(stop.wait())
    failed = loop.create_task(node.failure())
    beside = [loop.create_task(_beside(node, each)) for each in alongside]
    try:
        await asyncio.wait({stopped, failed}, return_when=asyncio.FIRST_COMPLETED)
        if failed.done():
            failed.result()
    finally:
        stopped.cancel()
        failed.cancel()
        for task in beside:
            task.cancel()
        stop.set()  # also after a failure, so that the watchdog limits this stop
        supervision.stopping()
        await node.stop()


async def _beside(node: Node, alongside: Alongside) -> None:
    try:
        await alongside(node)
    except Exception as error:  # noqa: BLE001 - `Node.failure` raises it again
        node.fail(error)


def configure_logging() -> None:
    if logging.getLogger().handlers:
        return
    handler = (
        JournalHandler()  # The journal records the time and the level itself.
        if goes_to_journal(os.environ, _STDERR)
        else stderr_handler("%(asctime)s.%(msecs)03d %(levelname)s %(name)s %(message)s", "%Y-%m-%dT%H:%M:%S")
    )
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    log_uncaught_errors(_log)
