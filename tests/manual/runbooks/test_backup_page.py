"""Every command of the backup's runbook succeeds, and its restores bring back what was there."""

from __future__ import annotations

import re
import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest

from raftkafka.client import Admin, Producer
from tests.manual.runbooks.orders import PARTITIONS, PROPERTIES, commit, committed, prepared
from tests.manual.runbooks.pages import RUNBOOKS, Runner, names
from tests.manual.runbooks.secured import client_properties, found
from tests.support.backups import until_saved
from tests.support.clusters import Cluster
from tests.support.nodes.fixtures import ClusterFactory

pytestmark = pytest.mark.timeout(600)

TURN_ON = """<!-- test: for 1 2 3 -->
```console
$ echo "object.store.url=$STORE" >> $PROPERTIES
$ echo "backup.enable=true" >> $PROPERTIES
$ rk cluster may-stop $NODE --wait 600
$ systemctl restart raftkafka@$NODE
```
<!-- test: end -->
```console
$ cp $PROPERTIES $SAVED
```
<!-- test: first-point -->
```console
$ rk backup status
backup: on, to ...
the last complete point is ... old
$ rk backup list
TIME  AGE  STATE
... complete
$ rk backup verify
checked ...: no damage
```"""
"""The runbook assumes a backup. A running cluster gets one by a rolling restart."""


async def write(cluster: Cluster, word: bytes) -> None:
    async with Producer(cluster.bootstrap, **cluster.client_options) as producer:
        for number in range(30):
            await producer.send("orders", b"%s %d" % (word, number), partition=number % PARTITIONS)


async def saved(cluster: Cluster) -> int:
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        return await until_saved(admin)


async def test_a_topic_and_a_lost_cluster_come_back(new_site: ClusterFactory, tmp_path: Path) -> None:
    cluster, spare = new_site(3, {**PROPERTIES, "backup.interval.ms": "1000"}), new_site(1, PROPERTIES)
    for place in cluster.places:
        place.properties.write_text(re.sub(r"(?m)^object\.store\.url=.*\n", "", place.properties.read_text()))
    (store := tmp_path / "store").mkdir()
    own = {"STORE": f"file://{store}", "SAVED": str(tmp_path / "saved.properties"), "SPARE": spare.bootstrap}
    own["SPARE_CONFIG"] = client_properties(spare)
    await prepared(cluster)
    await write(cluster, b"good")
    await commit(cluster, 4)
    good = await cluster.read_all("orders", PARTITIONS)
    old_objects: set[Path] = set()
    interim: list[object] = []

    async def has_the_good_state(which: Cluster) -> None:
        assert await which.read_all("orders", PARTITIONS) == good
        assert await committed(which) == {4}

    async def first_point() -> None:
        await saved(cluster)
        await found(spare)

    async def wrong_records() -> None:
        await has_the_good_state(spare)
        await spare.stop()
        own["TIME"] = datetime.fromtimestamp(await saved(cluster) / 1000, UTC).isoformat(timespec="milliseconds")
        await write(cluster, b"wrong")
        await commit(cluster, 15)
        await saved(cluster)

    async def created_again() -> None:
        async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
            await admin.delete_topics(["orders"])
        await cluster.create_topic("orders", partitions=PARTITIONS)
        await write(cluster, b"interim")
        interim.append(await cluster.read_all("orders", PARTITIONS))

    async def lost() -> None:
        await has_the_good_state(cluster)
        assert [await cluster.read_all("orders-interim", PARTITIONS)] == interim
        await saved(cluster)
        cluster.kill(*cluster.node_ids)
        for place in cluster.places:
            shutil.rmtree(place.directory)
        old_objects.update(store.glob("*/backup/*.data"))

    async def damage() -> None:
        await has_the_good_state(cluster)
        await saved(cluster)
        for each in set(store.glob("*/backup/*.data")) - old_objects:
            each.unlink()

    steps = {"first-point": first_point, "wrong-records": wrong_records, "lost": lost, "damage": damage}
    steps["created-again"] = created_again
    runner = Runner(cluster, tmp_path / "page", lambda node_id: {**names(cluster, node_id), **own}, steps=steps)
    await runner.run(TURN_ON)
    for name in ("backup-and-restore", "backup-is-old"):
        await runner.run((RUNBOOKS / f"{name}.md").read_text(encoding="utf-8"))
    await has_the_good_state(cluster)
