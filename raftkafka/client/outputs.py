"""Which sent records are the outputs of which consumer or job.

A send belongs to the readers of its context. A thread or task without a reader in its context may be working for any
of them, so its sends belong to all that have records at that moment.

Invariant: a commit passes a record only after its outputs are acknowledged, or the program has seen their failure and
has gone on without an exception. So a committed input has its output, however the process ends.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final, Protocol

from raftkafka.client.losses import Loss, Losses
from raftkafka.client.transaction_outcome import TransactionOutcome

OVERDRAFT_BYTES: Final = 64 << 20
"""What each handler or `batch` block may send beyond a full buffer, because `send` cannot wait. It exceeds a fetch."""


class Sends(Protocol):
    """A producer, as a consumer sees it."""

    @property
    def _is_running(self) -> bool: ...

    @property
    def _is_transactional(self) -> bool: ...

    async def _flush_outputs(self, outputs: Outputs) -> None:
        """Wait until the records that belong to `outputs` are acknowledged or have failed."""


class Outputs:
    """The records that were sent for the inputs of one consumer, or for one job of a worker."""

    def __init__(self) -> None:
        self.losses = Losses()
        self.is_closed = False
        self.is_crowded = False
        """A producer has filled half of its buffer. `run` and `batch` then `flush` before they take more records."""
        self.handlers = 0
        """How many handlers or `batch` blocks may be at work."""
        self.now = 0
        """A logical clock, which advances whenever inputs become done."""
        self.failed_at: int | None = None
        """When the oldest failed record was sent. It is cleared once the program has seen all failures and gone on."""
        self.on_transaction: Callable[[TransactionOutcome], None] | None = None
        """Called in the sending thread when such records enter a transaction."""
        self._overdrawn_bytes = 0
        self._producers: dict[Sends, None] = {}

    # Which sends belong here

    def watch_this_context(self) -> None:
        """Count what the current task sends from now on, and what the tasks and threads that inherit its context send."""
        if self not in WATCHING.get():
            self.watch_afresh()

    def watch_afresh(self) -> None:
        """Like `watch_this_context`. The next send also calls `on_transaction`, even if its batch has earlier outputs."""
        WATCHING.set((*[each for each in WATCHING.get() if not each.is_closed and each is not self], self))

    def begin_work(self) -> None:
        """The program has received inputs. Count the sends that have no reader in their context, until `end_work`."""
        AT_WORK[self] = None

    def end_work(self) -> None:
        AT_WORK.pop(self, None)

    def add(self, producer: Sends) -> None:
        if producer not in self._producers and not self.is_closed:
            for stopped in [each for each in list(self._producers) if not each._is_running]:
                self._producers.pop(stopped, None)
            self._producers[producer] = None

    @property
    def has_any(self) -> bool:
        return bool(self._producers)

    def close(self) -> None:
        self.is_closed, self.on_transaction = True, None
        self._producers.clear()
        self.end_work()
        WATCHING.set(tuple([each for each in WATCHING.get() if not each.is_closed]))

    # Waiting

    def overdraw(self, size_bytes: int) -> bool:
        """Whether a record may enter a full buffer."""
        if self._overdrawn_bytes + size_bytes > self.handlers * OVERDRAFT_BYTES:
            return False
        self._overdrawn_bytes += size_bytes
        self.is_crowded = True
        return True

    async def flush(self) -> None:
        """Wait until each record so far is acknowledged or has failed."""
        for producer in list(self._producers):
            await producer._flush_outputs(self)
        self.is_crowded, self._overdrawn_bytes = False, 0

    async def flush_outside_transactions(self) -> None:
        """Like `flush`. A commit need not wait for the records of a transaction, whose outcome decides on them."""
        for producer in list(self._producers):
            if not producer._is_transactional:
                await producer._flush_outputs(self)

    async def confirm(self) -> None:
        """`flush`, and raise RecordsLostError if a record is lost."""
        await self.flush()
        if (error := self.losses.error()) is not None:
            raise error

    # Failures

    def fail(self, loss: Loss, *, sent_at: int) -> None:
        """Any thread may call this."""
        self.losses.add(loss)
        failed_at = self.failed_at
        self.failed_at = sent_at if failed_at is None else min(failed_at, sent_at)

    @property
    def is_in_doubt(self) -> bool:
        """An output of a done input has failed. The program may have seen that, as an exception that is still on its way."""
        return self.failed_at is not None and self.failed_at < self.now

    def advance(self) -> None:
        """Inputs are done. So the program has dealt with the failures that it has seen."""
        self.now += 1
        if self.failed_at is not None and not self.losses.has_unseen:
            self.failed_at = None

    def forget_failures(self) -> None:
        """The inputs are read again. A commit that is waiting keeps the old losses, and fails."""
        self.losses, self.failed_at = Losses(), None


WATCHING: Final[ContextVar[tuple[Outputs, ...]]] = ContextVar("raftkafka.client.outputs", default=())
"""The outputs of the readers in the current context."""
AT_WORK: Final[dict[Outputs, None]] = {}
"""The outputs of all readers in this process that have records. Each change is atomic, so threads need no lock."""
os.register_at_fork(after_in_child=AT_WORK.clear)


def send_apart() -> None:
    """What the current task sends from now on is no output of a consumer or job, which neither waits for it nor fails."""
    WATCHING.set((Outputs(),))


def outputs_here() -> tuple[Outputs, ...]:
    """The outputs to which a record belongs if it is sent now, by the calling code."""
    watching = WATCHING.get()
    for each in watching:
        if not each.is_closed:
            return watching
    return tuple(AT_WORK)
