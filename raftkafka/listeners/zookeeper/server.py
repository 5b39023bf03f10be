"""The listening socket of the ZooKeeper port, and its connections.

Invariant: connections never exceed the total or per-address limit; an excess connection is closed before it is
read. Beyond loopback, the port answers only four-letter words that reveal no client, session or path.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from raftkafka.broker.access.audit import Refusals
from raftkafka.listeners.admission import Admission, Census
from raftkafka.listeners.budgets import ConnectionBudgets
from raftkafka.listeners.complaints import complaint_log
from raftkafka.listeners.listening_socket import ListeningSocket
from raftkafka.listeners.zookeeper.connection import ConnectionContext, ZooKeeperConnection
from raftkafka.listeners.zookeeper.traffic import Traffic
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.status import ConnectionStatus
from raftkafka.ports.clock import Clock
from raftkafka.ports.probe import Probe, ZooKeeperStatistics
from raftkafka.ports.tls import Tls
from raftkafka.ports.zookeeper import Guard, ZooKeeperService
from raftkafka.settings.validate import is_loopback
from raftkafka.settings.values import Listener
from raftkafka.wire.zookeeper import reports
from raftkafka.wire.zookeeper.four_letter_words import Word

_LOG: Final = logging.getLogger("raftkafka.zookeeper")
HARMLESS_WORDS: Final = frozenset({Word.RUOK, Word.SRVR, Word.ISRO, Word.ENVI, Word.MNTR, Word.CONF, Word.WCHS})
"""Answered for any client. The other words reveal connections and watches, or reset counters."""


@frozen
class ZooKeeperLimits:
    connections_max: int = 1_000
    connections_per_ip_max: int = 1_000
    handshake_timeout_ms: int = 10_000


class ZooKeeperServer:
    """By default the port is `writable` on loopback or with authorization. `conf` supplies the answer to the word
    `conf`.
    """

    def __init__(
        self,
        *,
        listener: Listener,
        service: ZooKeeperService,
        limits: ZooKeeperLimits,
        probe: Probe,
        clock: Clock,
        writable: bool | None = None,
        conf: Callable[[], tuple[tuple[str, object], ...]] = lambda: (),
        tls: Tls | None = None,
        guard: Guard | None = None,
        budgets: ConnectionBudgets | None = None,
    ) -> None:
        budgets = budgets or ConnectionBudgets()
        self._tls = tls
        self._service = service
        self._limits = limits
        self._conf = conf
        self._local = is_loopback(listener.host)
        self.writable = self._local or guard is not None if writable is None else writable
        self._traffic = Traffic()
        self._started_s = 0.0
        self._socket: ListeningSocket[ZooKeeperConnection] = ListeningSocket(
            listener=listener,
            admission=Admission(limits, Census(), budgets.sockets),
            log=_LOG,
            setting="zookeeper.listener",
        )
        self._connection_context = ConnectionContext(
            service=service,
            writable=self.writable,
            handshake_timeout_s=limits.handshake_timeout_ms / 1000,
            probe=probe,
            socket=self._socket,
            words=self._word,
            clock=clock,
            budgets=budgets,
            complaints=complaint_log(_LOG),
            traffic=self._traffic,
            guard=guard,
            listener=listener.name,
            refusals=Refusals(),
            principal_of=None if tls is None else tls.principal_of,
        )

    async def start(self) -> None:
        """Listen.

        Raises:
            StartupError: the port is in use, or the address is not local.
        """
        self._started_s = asyncio.get_running_loop().time()
        await self._socket.open(
            lambda: ZooKeeperConnection(self._connection_context),
            tls=self._tls,
            handshake_timeout_s=self._limits.handshake_timeout_ms / 1000,
        )

    @property
    def port(self) -> int:
        """The bound port, which the system chooses if the configured port is 0."""
        return self._socket.port

    @property
    def connections(self) -> int:
        return len(self._socket)

    def statistics(self) -> ZooKeeperStatistics:
        """The numbers for the metrics, which match those of `mntr`, `srvr` and `stat`."""
        tree = self._service.status()
        return ZooKeeperStatistics(
            outstanding=self._outstanding(),
            watches=tree.watches,
            sessions=tree.sessions,
            nodes=tree.znodes,
            ephemerals=tree.ephemerals,
            data_bytes=tree.data_bytes,
        )

    def _uptime_ms(self) -> int:
        return round((asyncio.get_running_loop().time() - self._started_s) * 1000)

    def _outstanding(self) -> int:
        return sum(each.outstanding for each in self._socket)

    async def stop(self) -> None:
        """Stop listening, flush ready replies and close all connections. Returns within about a second."""
        await self._socket.close()

    # Four-letter words

    def _word(self, word: Word) -> str:
        if not self._local and word not in HARMLESS_WORDS:
            return reports.refused(word.value.decode())
        return _ANSWERS[word](self)

    def _tree_word(self, word: Word) -> str:
        tree, connections = self._service.status(), len(self._socket)
        traffic = self._traffic.status(outstanding=self._outstanding())
        if word is Word.SRVR:
            return reports.srvr(tree, traffic, connections=connections)
        if word is Word.MNTR:
            return reports.mntr(tree, traffic, connections=connections, uptime_ms=self._uptime_ms())
        if word is Word.ISRO:
            return reports.isro(tree, writable=self.writable)
        return reports.stat(tree, traffic, self._statuses())

    def _statuses(self) -> list[ConnectionStatus]:
        return [each.status() for each in sliced(tuple(self._socket))]

    def _reset(self) -> str:
        self._traffic.reset()
        return reports.srst()

    def _reset_connections(self) -> str:
        for connection in self._socket:
            connection.reset_traffic()
        return reports.crst()


_ANSWERS: Final[dict[Word, Callable[[ZooKeeperServer], str]]] = {
    Word.RUOK: lambda _: reports.ruok(),
    Word.ENVI: lambda _: reports.envi(()),
    Word.CONF: lambda server: reports.conf(server._conf()),
    Word.SRVR: lambda server: server._tree_word(Word.SRVR),
    Word.MNTR: lambda server: server._tree_word(Word.MNTR),
    Word.ISRO: lambda server: server._tree_word(Word.ISRO),
    Word.STAT: lambda server: server._tree_word(Word.STAT),
    Word.CONS: lambda server: reports.cons(server._statuses()),
    Word.DUMP: lambda server: reports.dump(server._service.sessions()),
    Word.WCHS: lambda server: reports.wchs(server._service.status()),
    Word.WCHC: lambda server: reports.wchc(server._service.sessions()),
    Word.WCHP: lambda server: reports.wchp(server._service.sessions()),
    Word.SRST: lambda server: server._reset(),
    Word.CRST: lambda server: server._reset_connections(),
}
