"""One ShareFetch, from its acknowledgements to its response.

Invariants: records leave only after an exchange with the coordinator that began after they were acquired, and
after a write that began after the request. So a deposed leader delivers nothing (S3, S6). The write of the request's
acknowledgements counts. Records that do not leave are taken back, and their delivery does not count. The locks of the
others begin with the response, so a slow write takes none of the member's time.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Sequence
from typing import Final

from raftkafka.broker.fetch.memory import Reservation
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.shares.delivery import TURN_GAP_MS
from raftkafka.coordinators.rules.shares.timeouts import REQUEST_TIMEOUT_S
from raftkafka.coordinators.shares.acknowledging import FINE, Acknowledging, Verdict, check_right, verdict_of
from raftkafka.coordinators.shares.reading import ShareReader, Taken
from raftkafka.coordinators.shares.responses import response_row
from raftkafka.coordinators.shares.sessions import Row, Session
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.coordinators.shares.syncing import NOT_STORED, synced
from raftkafka.coordinators.shares.table import ShareTable
from raftkafka.model.api.share_fetch import Caution, ShareFetch, ShareFetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import FEW_ROWS, sliced, sliced_rows
from raftkafka.storage.replica.waiters import WAIT_MAX_S

LOADS_MAX: Final = 3
"""One exchange may find a state void, the next one loads it, and the last one stores its start offset."""
STAY_FETCHES: Final = 8
"""A worker with instant jobs stays with a partition for so many fetches. One write then covers both its acknowledgements
and its new records."""
POLL_S: Final = 0.01
"""How often a fetch looks again at a partition that gives no notice: it has too few bytes, or no start offset yet."""

_NONE: Final = ErrorCode.NONE


def _for_each[T](items: Sequence[T], act: Callable[[T], object]) -> None:
    """For callers that cannot pause. The first few items are done at once, and the others in the background."""
    for each in items[:FEW_ROWS]:
        act(each)
    if len(items) > FEW_ROWS:
        in_slices(lambda: [act(each) for each in sliced(items[FEW_ROWS:])]).add_done_callback(asyncio.Future.result)


def _give_back(taken: Taken) -> None:
    if (deliveries := taken.share.stored.deliveries) is not None:
        deliveries.take_back(taken.delivery)
        taken.share.changed()


class ShareFetching:
    """Implements `sessions.Fetching`."""

    def __init__(
        self,
        table: ShareTable,
        store: MetadataStore,
        context: RequestContext,
        request: ShareFetch,
        *,
        session: Session,
        acknowledged: Acknowledging,
        reservation: Reservation,
        takes_suspects: Callable[[], bool],
    ) -> None:
        self._table = table
        self._store = store
        self._context = context
        self._request = request
        self._session = session
        self._acknowledged = acknowledged
        self._written = set(acknowledged.unstored)
        self._reader = ShareReader(request, reservation, table.context, takes_suspects)
        self._loop = asyncio.get_running_loop()
        self._deadline = self._loop.time() + (
            min(WAIT_MAX_S, request.max_wait_ms / 1000) if request.max_records > 0 else 0
        )
        self._sync_left_s = REQUEST_TIMEOUT_S
        self._lock_ms = table.context.settings_of(request.group_id).record_lock_duration_ms
        self._errors: dict[TopicIdPartition, Verdict] = {}
        self._opened: list[SharePartition] = []
        """New in the session. A reset may have voided their states, so they are checked even if they have no records."""
        self._loads_left = LOADS_MAX
        self._woken_by: list[SharePartition] = []
        self._waiting: asyncio.Future[None] | None = None
        self._has_news = self._must_poll = self._has_new_error = False
        self._is_over = session.is_closed or request.is_renew_ack
        if not session.is_closed:
            session.fetch = self

    # For the session

    @property
    def is_waiting(self) -> bool:
        return self._waiting is not None and not self._is_over

    def wake(self, share: SharePartition) -> bool:
        if is_waiting := self.is_waiting:
            self._woken_by.append(share)
        self._rouse()
        return is_waiting

    def hurry(self) -> None:
        self._is_over = True
        self._rouse()

    def abandon(self) -> None:
        self._reader.reservation.release()
        self._take_back(self._reader.taken)
        self.hurry()

    def _rouse(self) -> None:
        self._has_news = True
        if self._waiting is not None and not self._waiting.done():
            self._waiting.set_result(None)

    # The request

    def start(self) -> Pending[ShareFetchResponse]:
        """The end of the connection abandons the fetch, which still stores its acknowledgements."""
        pending = Pending.of(self._run())
        pending.listen(lambda done: self.abandon() if done.cancelled() else None)
        return pending

    async def _run(self) -> ShareFetchResponse:
        try:
            await self._collect()
            await self._confirm()
            return await in_slices(self._response)
        except BaseException:
            self.abandon()
            raise
        finally:
            if self._session.fetch is self:
                self._session.fetch = None
                if self._session.tour is not None and self._session.due:
                    self._session.tour.miss(self._session)
            self._pass_on()

    async def _collect(self) -> None:
        reader = self._reader
        while not self._is_over:
            self._has_news = self._must_poll = False
            is_last = self._loop.time() >= self._deadline  # an earlier attempt may hold records back for `min_bytes`
            await in_slices(self._attempt)
            self._pass_on()
            if self._opened and self._loads_left:
                opened, self._opened = self._opened, []
                self._loads_left -= 1
                if NOT_STORED in (await self._sync(opened)).values():
                    return
            elif reader.taken or self._has_new_error:
                return
            elif reader.cold is not None and reader.cold.result is None:
                await self._read_cold()
            elif self._acknowledged.unstored:
                await self._sync([])
            elif is_last or (not self._has_news and (tour := self._session.tour) and tour.is_called(self._session)):
                return
            else:
                await self._wait()

    def _attempt(self) -> None:
        """Nothing is acquired before the partitions that are new in the session have their start offsets stored."""
        unopened, reader = self._session.unopened, self._reader
        self._open_all()
        reader.lacks_memory = False
        if not (self._opened and self._loads_left):
            count = len(unopened)
            self._read_due()
            if len(unopened) > count and not reader.taken:
                self._open_all()
        if reader.cold is not None and reader.cold.result is not None:
            reader.cold = None  # other members have taken its records
        reader.reservation.shrink(reader.size_bytes + (0 if reader.cold is None else reader.cold.max_bytes))

    def _open_all(self) -> None:
        unopened = self._session.unopened
        for row in sliced_rows(list(unopened)):
            try:
                if row in unopened and not row.is_open and not self._is_over:
                    self._open(row)
            except (ApiError, CorruptionError, StorageError) as error:
                self._fail(row, error)
            if row.is_open:
                unopened.pop(row, None)

    def _read_due(self) -> None:
        """A fetch that may acquire nothing still reports a lost right, topic or leadership."""
        due, reader, min_bytes = self._session.due, self._reader, self._request.min_bytes
        lacking = min_bytes if min_bytes > 1 and self._loop.time() < self._deadline else 0
        held_back: list[tuple[Row, SharePartition]] = []
        # A client that fetches ahead would lose other records with a suspect. An acknowledgement ends this fetch.
        acquires = self._request.max_records > 0 and not self._session.holds_suspect()
        for row in sliced(list(due)):
            if (acquires and reader.is_full) or self._is_over:
                break
            if row not in due:
                continue
            if (share := row.share) is None or not row.is_open:
                self._session.make_due(row)
                continue
            try:
                check_right(self._context, self._store.image, row.key)
                if not acquires:
                    continue
                lacking -= reader.readable_bytes(share) if lacking > 0 else 0
            except (ApiError, CorruptionError, StorageError) as error:
                self._fail(row, error)
                continue
            held_back.append((row, share))
            while lacking <= 0 and held_back:
                self._read(*held_back.pop())
        self._must_poll = self._must_poll or bool(held_back)
        if reader.has_left_suspect:  # the next fetch may have the turn
            self._deadline = min(self._deadline, self._loop.time() + TURN_GAP_MS / 1000)

    def _open(self, row: Row) -> None:
        """Take the row a step towards a share-partition with a start offset."""
        check_right(self._context, self._store.image, row.key)
        share = row.share
        if share is not None and not share.stored.is_open():
            row.attach(None)
            if not share.stored.is_loaded and share.partition.leader is not None:
                code, message = verdict_of(share.stored.error)
                raise ApiError(code, message or "")
            share = None
        if share is None:
            if row.key in self._errors:
                return  # the next fetch tries again
            row.attach(share := self._table.open(self._session.group_id, row.key))
            self._opened.append(share)
        if share.stored.deliveries is None:
            if share.find_start():
                self._opened.append(share)
            else:
                self._must_poll = True

    def _read(self, row: Row, share: SharePartition) -> None:
        session, count = self._session, len(self._reader.taken)
        try:
            has_more = self._reader.read(share, row.look_again)
            if self._reader.store_error is None:
                self._errors.pop(row.key, None)
                row.error = _NONE
            elif not row.error:  # only once, because clients pause all partitions of a broker after an error
                raise self._reader.store_error
        except (ApiError, CorruptionError, StorageError) as error:
            self._fail(row, error)
            has_more = True
        has_taken = len(self._reader.taken) > count
        if has_taken:
            session.holds[row.key] = share
            session.working_since_s = self._loop.time()
            if (acquired := self._reader.taken[-1].delivery.acquired[0]).caution is Caution.ALONE:
                session.suspect = share, acquired.first
        else:
            share.stored.store_changes()  # it may have skipped offsets
        if not share.stored.is_open():
            self._has_news = True
        elif row in session.due and row.share is share:
            stays = session.epoch % STAY_FETCHES and share.pace.is_bulk(self._request.max_records)
            if (has_taken and not stays) or not has_more:
                del session.due[row]
            if has_taken and has_more:
                session.due[row] = None  # the partitions take turns
            elif not has_more:
                share.sleep(row)
            elif not self._reader.awaits_store:
                self._has_news = self._has_news or not (
                    self._reader.is_full or self._reader.has_left_suspect or row.error
                )
        if has_taken:
            share.changed()

    def _fail(self, row: Row, error: ApiError | CorruptionError | StorageError) -> None:
        """An error that the member already knows does not end the wait."""
        if not isinstance(error, ApiError):
            if row.share is not None:
                row.share.partition.take_offline(error)
            error = ApiError(ErrorCode.KAFKA_STORAGE_ERROR, "The partition's log cannot be read.")
        elif error.code is ErrorCode.UNKNOWN_TOPIC_ID and row.had_topic:
            # As in Kafka. franz-go passes a repeated UNKNOWN_TOPIC_ID to its application.
            error = ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The topic was deleted.")
        self._errors[row.key] = error.code, error.message
        self._has_new_error = self._has_new_error or row.error is not error.code
        row.error = error.code

    def _pass_on(self) -> None:
        woken_by, self._woken_by = self._woken_by, []
        _for_each(woken_by, SharePartition.offer)

    async def _read_cold(self) -> None:
        cold = self._reader.cold
        assert cold is not None
        partition = cold.share.partition
        try:
            cold.result = await partition.log.reads.read_cold(
                cold.offset, max_bytes=cold.max_bytes, end=cold.end, min_one=False
            )
        except (ApiError, CorruptionError, StorageError) as error:
            # The next attempt finds the new log start or the new leader.
            self._reader.cold = None
            if not isinstance(error, ApiError):
                partition.take_offline(error)
            self._is_over = self._is_over or self._loop.time() >= self._deadline
            self._has_news, self._must_poll = False, True
            await self._wait()

    async def _wait(self) -> None:
        reservation, lacks_memory = self._reader.reservation, self._reader.lacks_memory
        if self._has_news and not lacks_memory:
            await sleep(0)
            return
        self._waiting = self._loop.create_future()
        until = min(self._deadline, self._loop.time() + POLL_S) if self._must_poll else self._deadline
        timer = self._loop.call_at(until, self._rouse)
        if lacks_memory:
            reservation.wait(self._rouse)
        try:
            await self._waiting
        finally:
            self._waiting = None
            timer.cancel()
            if lacks_memory:
                reservation.give_up()

    async def _sync(self, shares: list[SharePartition]) -> dict[SharePartition, ErrorCode]:
        """It also stores the acknowledgements."""
        began_s = self._loop.time()
        outcomes = await synced([*self._acknowledged.unstored, *shares], self._sync_left_s)
        self._sync_left_s -= self._loop.time() - began_s
        self._acknowledged.settle(outcomes)
        return outcomes

    async def _confirm(self) -> None:
        reader = self._reader
        shares = [each.share for each in reader.taken]
        for share in shares:
            if share not in self._written:
                share.stored.demand_write()
        outcomes = await self._sync(shares + self._opened)
        self._take_back([each for each in reader.taken if outcomes[each.share] is not _NONE])

    def _take_back(self, taken: list[Taken]) -> None:
        if taken:
            returned, ids = list(taken), set(map(id, taken))
            self._reader.taken[:] = [each for each in self._reader.taken if id(each) not in ids]
            _for_each(returned, _give_back)

    def _response(self) -> ShareFetchResponse:
        reader, verdicts, image = self._reader, self._acknowledged.verdicts, self._store.image
        taken, reader.taken = {each.share.partition.topic_partition: each for each in reader.taken}, []
        for key, each in sliced_rows(list(taken.items())):
            self._session.note_delivery(key, each.delivery)
            each.share.restart_locks(each.delivery, self._lock_ms / 1000)
        rows = [
            response_row(image, key, taken.get(key), self._errors.get(key, FINE), verdicts.get(key, FINE))
            for key in sliced_rows(list({**verdicts, **self._errors, **taken}))
        ]
        reader.reservation.shrink(reader.size_bytes if taken else 0)
        return ShareFetchResponse(
            lock_timeout_ms=self._lock_ms, partitions=tuple(rows), reserved=reader.reservation.answered()
        )
