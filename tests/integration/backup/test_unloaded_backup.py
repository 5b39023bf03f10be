"""A node pays for the backup's modules only if it has a backup."""

import subprocess
import sys

from tests.support.paths import ROOT
from tests.support.waiting import PATIENCE_S

_PROGRAM = """
import asyncio, sys
from raftkafka.client import Admin, Producer
from raftkafka.testing import Cluster

async def main():
    for is_enabled in ("false", "true"):
        properties = {"object.store.url": sys.argv[1], "backup.enable": is_enabled}
        async with Cluster(topics=["t"], properties=properties) as cluster, Admin(cluster.bootstrap) as admin:
            async with Producer(cluster.bootstrap, transactional_id="x") as producer, producer.transaction():
                await producer.send("t", b"x")
            await admin.describe_backup()
        print([each in sys.modules for each in ("raftkafka.services.backup", "raftkafka.storage.backup")])

asyncio.run(main())
"""


def test_a_node_with_a_store_and_without_a_backup_imports_none_of_it(tmp_path):
    command = [sys.executable, "-c", _PROGRAM, f"file://{tmp_path}"]
    printed = subprocess.check_output(command, cwd=ROOT, text=True, timeout=PATIENCE_S)
    assert printed.splitlines() == ["[False, False]", "[True, True]"]
