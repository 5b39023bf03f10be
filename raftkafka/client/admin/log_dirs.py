"""Log directories, for administrators: each broker is asked for its own."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from raftkafka.client.connection.router import Router
from raftkafka.model.api.log_dirs import DescribedLogDir, DescribeLogDirs
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NodeId

Found = dict[NodeId, tuple[DescribedLogDir, ...]]


async def describe(
    router: Router, brokers: Iterable[NodeId] | None, topics: Iterable[str] | None, *, timeout_s: float
) -> Found:
    """See `Admin.describe_log_dirs`."""
    if brokers is None or not router.view.brokers:
        await router.refreshed(timeout_s=timeout_s)
    wanted = sorted(router.view.brokers) if brokers is None else list(dict.fromkeys(brokers))
    request = DescribeLogDirs(topics=None if topics is None else tuple(topics))

    async def ask(broker: NodeId) -> tuple[DescribedLogDir, ...] | None:
        try:
            channel = await router.channel(broker)
            answer = await channel.request(request, timeout_s=timeout_s)
        except ApiError:
            raise
        except RaftKafkaError:
            return None
        return answer.log_dirs

    async def in_time(broker: NodeId) -> tuple[DescribedLogDir, ...] | None:
        try:
            return await asyncio.wait_for(ask(broker), timeout_s)
        except TimeoutError:
            return None

    answers = await asyncio.gather(*(in_time(each) for each in wanted))
    found = {broker: answer for broker, answer in zip(wanted, answers, strict=True) if answer is not None}
    if len(found) < len(wanted) and (brokers is None or not found):
        silent = ", ".join([str(each) for each in wanted if each not in found])
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"no answer about the log directories of broker {silent}")
    return found
