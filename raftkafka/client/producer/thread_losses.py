"""Decides in which threads a `BlockingProducer` raises a loss. Layer 3.

Invariant: a thread's flush raises for its own failed records, whatever other threads have been told. The end of the
producer reports every loss that no flush has reported.

Only the producer's thread changes the list, and callers only set flags. So no lock is needed, which a signal handler
could find held. At worst, two threads report the same loss.
"""

from __future__ import annotations

import threading
from collections import defaultdict
from weakref import ref

from raftkafka.client import losses
from raftkafka.client.losses import Loss, Losses, Outputs
from raftkafka.model.errors import ApiError


def kind_of(error: Exception) -> str:
    """Records have failed in the same way if their errors are of the same kind."""
    return error.code.name if isinstance(error, ApiError) else type(error).__name__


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
    """Records of one thread. `is_owed`: the loss was raised in another thread, and not yet in its own."""

    __slots__ = ("failed_at", "is_owed", "sender", "sent_at")

    def __init__(self, error: Exception, sender: SendingThread, *, sent_at: int, failed_at: int) -> None:
        super().__init__(error, 0)
        self.sender = sender
        self.sent_at = sent_at
        self.failed_at = failed_at
        self.is_owed = False


class ThreadLosses:
    """The losses of one `BlockingProducer` in one process. `now` is a logical clock, which advances at each loss."""

    def __init__(self) -> None:
        self.now = 0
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
        self._mark_known()
        return self._take(of_all=True)

    def _take(self, *, of_all: bool) -> Losses:
        caller, taken = getattr(self._local, "sender", None), Losses()
        for loss in self._losses:
            is_own = loss.sender is caller
            is_due = (is_own and loss.is_owed) if loss.is_raised else (is_own or of_all or loss.sender.has_ended)
            if is_due and loss.count:
                loss.is_owed = not is_own
                loss.is_raised = True
                copy = Loss(loss.error, loss.count)
                copy.is_known = loss.is_known
                taken.add(copy)
        return taken

    def _mark_known(self) -> None:
        """A failure that was seen through a future also counts for other records of the same thread, as in `senders`:
        for those that were in flight at the same time, and have failed in the same way.
        """
        alike: dict[object, list[_ThreadLoss]] = defaultdict(list)
        for loss in self._losses:
            alike[loss.sender, kind_of(loss.error)].append(loss)
        for group in alike.values():
            seen = [each for each in group if each.handled]
            for loss in group:
                if loss.count and not loss.is_known:
                    loss.is_known = any(
                        loss.sent_at < each.failed_at and each.sent_at < loss.failed_at for each in seen
                    )

    # In the producer's thread

    def share_this_thread(self) -> None:
        """The producer's thread cannot flush. So the records that its callbacks send count as those of an ended thread."""
        self._local.sender = SendingThread(_Presence())

    def loss_for(self, error: Exception, sender: SendingThread, outputs: tuple[Outputs, ...], *, sent_at: int) -> Loss:
        """The loss to which a failed record must be added."""
        if error is not self._last_error:
            self._last_error, self._growing = error, {}
        loss = self._growing.get((sender, outputs))
        if loss is None or loss.is_raised or sent_at >= loss.failed_at:
            if len(self._losses) >= self._shorten_at:
                self._shorten()
            self.now += 1
            loss = self._growing[sender, outputs] = _ThreadLoss(error, sender, sent_at=sent_at, failed_at=self.now)
            self._losses.append(loss)
            for each in outputs:
                each.losses.add(loss)
        return loss

    def _shorten(self) -> None:
        """Keep only sums of the old losses: a few for each living thread, and for all ended threads together."""
        self._mark_known()
        old, recent = self._losses[: -losses.LOSSES_MAX], self._losses[-losses.LOSSES_MAX :]
        sums: dict[tuple[SendingThread | None, bool, bool], _ThreadLoss] = {}
        for loss in old:
            living = None if loss.sender.has_ended else loss.sender
            is_raised, is_known = loss.is_raised, loss.is_known
            if not loss.count or (is_raised and not (living and loss.is_owed)):
                continue
            if (total := sums.get((living, is_raised, is_known))) is None:
                total = sums[living, is_raised, is_known] = _ThreadLoss(loss.error, loss.sender, sent_at=0, failed_at=0)
                total.is_raised = total.is_owed = is_raised
                total.is_known = is_known
            total.total += loss.count
        self._losses, self._growing = [*sums.values(), *recent], {}
        self._shorten_at = len(self._losses) + losses.LOSSES_MAX
