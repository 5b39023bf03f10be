"""`cub kafka-ready`, with which scripts for Confluent's image wait for brokers."""

from __future__ import annotations

import argparse
import asyncio
import sys
from typing import Final

from raftkafka.model.errors import ConfigurationError, RaftKafkaError
from raftkafka.operations.kafka_scripts.admin import admin_at
from raftkafka.operations.terminal.ending import FAILED, complain, guarded, open_standard_streams

_RETRY_S: Final = 0.3


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="cub", description="Waits for the brokers of a cluster.")
    commands = parser.add_subparsers(dest="command", required=True)
    ready = commands.add_parser("kafka-ready", help="Wait until the cluster has enough brokers.")
    ready.add_argument("brokers", type=int)
    ready.add_argument("timeout_s", type=float)
    ready.add_argument("-b", "--bootstrap_broker_list", default="localhost:9092", metavar="HOST:PORT")
    ready.add_argument("-c", "--config", metavar="FILE", help="The properties of a client.")
    ready.add_argument("-z", "--zookeeper_connect", help="Ignored.")
    ready.add_argument("-s", "--security", help="Ignored: set security.protocol in the file.")
    commands.add_parser("zk-ready", help="Succeed, because nodes need no ZooKeeper.").add_argument("ignored", nargs="*")
    given = parser.parse_args(arguments)
    if given.command == "zk-ready":
        return 0
    return asyncio.run(_wait(given))


async def _wait(given: argparse.Namespace) -> int:
    seen = f"{given.bootstrap_broker_list} does not answer"
    try:
        async with asyncio.timeout(given.timeout_s):
            while True:
                try:
                    async with admin_at(given.bootstrap_broker_list, given.config) as admin:
                        count = sum(not each.fenced for each in (await admin.describe_cluster()).brokers)
                    if count >= given.brokers:
                        return 0
                    seen = f"there are {count}"
                except ConfigurationError:
                    raise
                except RaftKafkaError as error:
                    seen = str(error)
                await asyncio.sleep(_RETRY_S)
    except TimeoutError:
        complain(f"cub: expected {given.brokers} brokers within {given.timeout_s:g} s, but {seen}")
        return FAILED


if __name__ == "__main__":
    open_standard_streams()
    sys.exit(guarded(lambda: main(sys.argv[1:]), complain))
