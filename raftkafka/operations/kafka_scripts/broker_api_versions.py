"""`kafka-broker-api-versions.sh`: the versions of Kafka's APIs that each broker serves."""

from __future__ import annotations

import asyncio
import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Parsed

if TYPE_CHECKING:
    from ssl import SSLContext

    from raftkafka.model.api.cluster import DescribedBroker
    from raftkafka.operations.kafka_scripts.kafka_versions import Served

TOOL: Final = tool(
    "kafka-broker-api-versions.sh",
    "Shows the API versions that each broker supports.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
)
_PATIENCE_MS: Final = 5_000
"""Kafka's request time-out of this tool, which health checks call."""


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    parsed.check_required("bootstrap-server")
    return run_async(show_versions(parsed.needed("bootstrap-server"), parsed.text("command-config")))


async def show_versions(servers: str, config_file: str | None) -> int:
    """Print the versions of every unfenced broker and return the exit code. Raises ApiError if none responds."""
    from raftkafka.operations.kafka_scripts.admin import admin_at
    from raftkafka.operations.kafka_scripts.kafka_versions import tls_of

    async with admin_at(servers, config_file, patience_ms=_PATIENCE_MS) as admin:
        brokers = [each for each in (await admin.describe_cluster()).brokers if not each.fenced]
    tls = tls_of(config_file)
    answers = await asyncio.gather(*(_ask(each, tls) for each in brokers))
    for broker, answer in zip(brokers, answers, strict=True):
        shown = f"ERROR: {answer}" if isinstance(answer, str) else f"(\n{table(answer)}\n)"
        sys.stdout.write(f"{_name(broker)} -> {shown}\n")
    return 1 if any(isinstance(each, str) for each in answers) else 0


async def _ask(broker: DescribedBroker, tls: SSLContext | None) -> Served | str:
    """Return the broker's supported versions, or an error message."""
    from raftkafka.model.errors import ProtocolError
    from raftkafka.operations.kafka_scripts.kafka_versions import served_by

    try:
        return await served_by(broker.host, broker.port, timeout_s=_PATIENCE_MS / 1000, tls=tls)
    except (OSError, ProtocolError) as error:
        return str(error) or type(error).__name__


def table(served: Served) -> str:
    """A line for each API that the broker or Kafka 4.4 knows; `usable` is the highest version that this release knows as well."""
    from raftkafka.operations.kafka_scripts.api_names import API_NAMES
    from raftkafka.wire.kafka.apis import VERSIONS

    lines = []
    for key in sorted({*API_NAMES, *served.apis}):
        name = f"\t{API_NAMES.get(key, 'UNKNOWN')}({key}): "
        if key not in served.apis:
            lines.append(f"{name}UNSUPPORTED")
            continue
        low, high = served.apis[key]
        text = name + (f"{low}" if low == high else f"{low} to {high}")
        known = VERSIONS.get(key)
        if known is not None:
            usable = min(high, known[1])
            text += f" [usable: {usable}]" if usable >= max(low, known[0]) else " [unusable]"
        lines.append(text)
    return ",\n".join(lines)


def _name(broker: DescribedBroker) -> str:
    """Format a node as Kafka's clients do."""
    fenced = str(broker.fenced).lower()
    return f"{broker.host}:{broker.port} (id: {broker.node_id} rack: {broker.rack or 'null'} isFenced: {fenced})"
