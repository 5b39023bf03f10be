"""One broker's address, log directories and configs."""

from __future__ import annotations

import asyncio
from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.console.api.cluster import GLANCE_S, Draining, brokers_of, quorum_of
from raftkafka.console.api.config_values import ConfigValue, config_values
from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says
from raftkafka.console.context import or_none
from raftkafka.console.sizes import broker_sizes, log_dirs
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId


@frozen
class LogDir:
    path: str
    size_bytes: int
    free_bytes: Annotated[int | None, Says("refers to the directory's whole file system")]
    error: Annotated[str | None, Says("why the directory is offline")]


@frozen
class BrokerDescription:
    id: int
    host: str
    port: int
    rack: str | None
    state: str
    draining: Draining
    leaders: int
    replicas: int
    size_bytes: Annotated[int | None, Says("the size of its logs; null where the broker does not answer")]
    log_dirs: Annotated[tuple[LogDir, ...] | None, Says("null where the broker does not answer")]
    configs: Annotated[
        tuple[ConfigValue, ...] | None, Says("null where the broker does not answer, or without DESCRIBE_CONFIGS")
    ]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/brokers/{broker}", "One broker with its log directories and configs")
async def get_broker(call: Call[NoQuery, None]) -> BrokerDescription:
    """Needs DESCRIBE on the cluster."""
    context, node_id = call.context, NodeId(call.path["broker"])
    figures = await in_slices(context.broker.view.cluster)
    if all(each.node_id != node_id for each in figures.brokers):
        code = ErrorCode.BROKER_ID_NOT_REGISTERED.name
        raise HttpError(HTTPStatus.NOT_FOUND, code, f"there is no broker {node_id}")
    admin = await context.admin()
    resource = ConfigResource(ResourceType.BROKER, str(node_id))
    dirs, configs, quorum = await asyncio.gather(
        log_dirs(context, [node_id]),
        or_none(asyncio.wait_for(admin.describe_configs([resource], include_synonyms=True), GLANCE_S)),
        quorum_of(context),
    )
    assessment = await in_slices(context.broker.view.risks, quorum, dirs)
    (state,) = [each for each in brokers_of(figures, quorum, assessment, broker_sizes(dirs)) if each.id == node_id]
    described = None
    if node_id in dirs:
        described = tuple(
            LogDir(
                path=each.log_dir,
                size_bytes=sum(partition.size_bytes for partition in each.partitions),
                free_bytes=None if each.usable_bytes < 0 else each.usable_bytes,
                error=None if each.error_code is ErrorCode.NONE else each.error_code.name,
            )
            for each in dirs[node_id]
        )
    return BrokerDescription(
        id=node_id,
        host=state.host,
        port=state.port,
        rack=state.rack,
        state=state.state,
        draining=state.draining,
        leaders=state.leaders,
        replicas=state.replicas,
        size_bytes=state.size_bytes,
        log_dirs=described,
        configs=None if configs is None else config_values(configs[resource]),
    )
