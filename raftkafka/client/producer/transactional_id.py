"""The requests of a transactional producer to its coordinator: InitProducerId and EndTxn.

Both are retried until a response arrives; the coordinator answers a retry with the same result.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from raftkafka.client.connection.coordinator import LATER, KeyCoordinator
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.transactions import EndTxn
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import ProducerId

_AGAIN: Final = LATER | {ErrorCode.CONCURRENT_TRANSACTIONS}

Producer = tuple[ProducerId, int]
"""Producer id and epoch."""


class NotEnded(NamedTuple):
    """EndTxn failed permanently or timed out. `repeated` means that an earlier attempt may have succeeded."""

    cause: ApiError
    repeated: bool


class TransactionalId:
    def __init__(self, name: str, *, transaction_timeout_ms: int, coordinator: KeyCoordinator) -> None:
        self.name: Final = name
        self._timeout_ms = transaction_timeout_ms
        self._coordinator = coordinator

    async def take_over(self, *, patience_s: float) -> Producer:
        """Fence the producers that had the id before, and abort what they left open. Raises ApiError."""
        request = InitProducerId(transactional_id=self.name, transaction_timeout_ms=self._timeout_ms)
        answer = await self._coordinator.ask_until(
            request, lambda each: each.error_code, timeout_s=patience_s, later=_AGAIN
        )
        if answer.error_code is not ErrorCode.NONE:
            raise ApiError(answer.error_code, answer.error_message or "")
        return answer.producer_id, answer.producer_epoch

    async def end(self, producer: Producer, *, commits: bool, patience_s: float) -> Producer | NotEnded:
        """Commit or abort the transaction of `producer`, and return the id and epoch for the next one."""
        request = EndTxn(
            transactional_id=self.name,
            producer_id=producer[0],
            producer_epoch=producer[1],
            committed=commits,
            transaction_version=EPOCH_PER_TRANSACTION,
        )
        attempts: list[RaftKafkaError] = []
        try:
            answer = await self._coordinator.ask_until(
                request,
                lambda each: each.error_code,
                timeout_s=patience_s,
                later=_AGAIN,
                on_retry=attempts.append,
            )
            if answer.error_code is not ErrorCode.NONE:
                raise ApiError(answer.error_code)
        except ApiError as error:
            return NotEnded(error, repeated=bool(attempts))
        except ProtocolError as error:
            return NotEnded(ApiError(ErrorCode.REQUEST_TIMED_OUT, str(error)), repeated=True)
        return answer.producer_id, answer.producer_epoch
