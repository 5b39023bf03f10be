"""Decides in which threads a `BlockingProducer` raises a loss.

Invariant: a thread's flush raises for its own failed records, whatever other threads have been told. The end of the
producer reports every loss that no flush has reported.

Only the producer's thread changes the list, and callers only set flags. So no lock is needed, which a signal handler
could find held. At worst, two threads report the same loss.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping
from weakref import ref

from raftkafka.client import losses
from raftkafka.client.losses import Loss, Losses
from raftkafka.client.outputs import Outputs


class _Presence:
    """Only the local storage of a thread refers to this object, so it ends with the thread."""


class SendingThread:
    """A thread that has sent a record, or a greenlet under gevent. A thread's id would not do, since ids are reused."""

    __slots__ = ("_presence",)

    def __init__(self, presence: _Presence) -> None:
        self._presence = ref(presence)

    @property
    def has_ended(self) -> bool:
        return self._presence() is None


class _ThreadLoss(Loss):
    """Records of one thread. `is_owed`: its own thread must hear of the loss, even if another has."""

    __slots__ = ("is_owed", "sender")

    def __init__(self, error: Exception, sender: SendingThread) -> None:
        super().__init__(error, 0)
        self.sender = sender
        self.is_owed = False


class ThreadLosses:
    """The losses of one `BlockingProducer` in one process."""

    def __init__(self) -> None:
        self._local = threading.local()
        self._losses: list[_ThreadLoss] = []
        self._shorten_at = 2 * losses.LOSSES_MAX
        self._last_error: Exception | None = None
        self._growing: dict[tuple[SendingThread, tuple[Outputs, ...]], _ThreadLoss] = {}
        """The losses of `_last_error`. The records of a batch share their error, but not their thread."""

    # In the callers' threads

    def sender(self) -> SendingThread:
        """The calling thread, which is about to send."""
        try:
            sender: SendingThread = self._local.sender
        except AttributeError:
            self._local.presence = presence = _Presence()
            self._local.sender = sender = SendingThread(presence)
        return sender

    def take_for_flush(self) -> Losses:
        """The losses of the calling thread, and those of ended threads.

        A thread that has sent nothing can only be flushing for other threads, so it gets theirs too.
        """
        return self._take(of_all=not hasattr(self._local, "sender"))

    def take_for_end(self) -> Losses:
        """All losses that have not been reported."""
        return self._take(of_all=True)

    def _take(self, *, of_all: bool) -> Losses:
        caller, taken = getattr(self._local, "sender", None), Losses()
        for loss in self._losses:
            is_own = loss.sender is caller
            is_due = (is_own and loss.is_owed) if loss.is_raised else (is_own or of_all or loss.sender.has_ended)
            if is_due and loss.count:
                loss.is_owed = not is_own
                loss.is_raised = True
                taken.add(Loss(loss.error, loss.count))
        return taken

    # In the producer's thread

    def share_this_thread(self) -> None:
        """The producer's thread cannot flush. So the records that its callbacks send count as those of an ended thread."""
        self._local.sender = SendingThread(_Presence())

    def loss_for(
        self, error: Exception, sender: SendingThread, outputs: Mapping[Outputs, int], *, is_owed: bool = False
    ) -> Loss:
        """The loss to which a failed record must be added. `is_owed`: `outputs` may have nothing to do with the sender."""
        if error is not self._last_error:
            self._last_error, self._growing = error, {}
        key = sender, tuple(outputs)
        loss = self._growing.get(key)
        if loss is None or loss.is_raised:
            if len(self._losses) >= self._shorten_at:
                self._shorten()
            loss = self._growing[key] = _ThreadLoss(error, sender)
            loss.is_owed = is_owed
            self._losses.append(loss)
            for each, sent_at in outputs.items():
                each.fail(loss, sent_at=sent_at)
        return loss

    def _shorten(self) -> None:
        """Keep only sums of the old losses: a few for each living thread, and for all ended threads together."""
        old, recent = self._losses[: -losses.LOSSES_MAX], self._losses[-losses.LOSSES_MAX :]
        sums: dict[tuple[SendingThread | None, bool], _ThreadLoss] = {}
        for loss in old:
            living = None if loss.sender.has_ended else loss.sender
            is_raised = loss.is_raised
            if not loss.count or (is_raised and not (living and loss.is_owed)):
                continue
            if (total := sums.get((living, is_raised))) is None:
                total = sums[living, is_raised] = _ThreadLoss(loss.error, loss.sender)
                total.is_raised = total.is_owed = is_raised
            total.total += loss.count
        self._losses, self._growing = [*sums.values(), *recent], {}
        self._shorten_at = len(self._losses) + losses.LOSSES_MAX
