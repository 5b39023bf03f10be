"""The start line, a metric and `rk cluster status` say which nodes run without compiled code."""

import asyncio
import json
import re
from urllib.request import urlopen

import pytest

from raftkafka.model.compiled.loader import obstacle
from raftkafka.model.compiled.status import MODULES
from raftkafka.operations.local.layout import HOST
from tests.support.rk import rk_output
from tests.support.waiting import eventually

pytestmark = [pytest.mark.timeout(240), pytest.mark.skipif(obstacle() is not None, reason="this run is uncompiled")]

SWITCHED_OFF = "import os; os.environ['RAFTKAFKA_COMPILED'] = '0'"
NOT_BUILT = "import sys; sys.modules['raftkafka.model.compiled._stamp'] = None"


async def start(cluster, directory, preludes):
    for node_id, prelude in preludes.items():
        (directory / f"site-{node_id}").mkdir()
        (directory / f"site-{node_id}" / "sitecustomize.py").write_text(prelude)
    cluster.prefix = lambda node_id: ("env", f"PYTHONPATH={directory}/site-{node_id}")
    cluster.start()
    await cluster.ready()


async def states_become(address, *states):
    async def reported():
        nodes = json.loads(await rk_output("cluster status --json", address))["compiled_code"]
        return [(each["node_id"], each["state"]) for each in nodes] == list(enumerate(states, 1)) and nodes

    return await eventually(reported, f"the states are {states}")


def metric(cluster, node_id):
    with urlopen(f"http://{HOST}:{cluster.place(node_id).ports.http}/metrics", timeout=60) as response:
        found = re.findall(r'raftkafka_compiled_modules_missing\{reason="(.*)"\} (\S+)', response.read().decode())
    return {reason: float(count) for reason, count in found}


async def test_every_node_reports_what_it_lacks_and_the_remedy(new_cluster, tmp_path):
    cluster = new_cluster(3)
    cluster.configure(3, {"process.roles": "controller"})
    await start(cluster, tmp_path, {2: NOT_BUILT, 3: SWITCHED_OFF})
    address = cluster.place(1).address
    [], [unbuilt], [off] = [each["missing"] for each in await states_become(address, "complete", "none", "none")]
    assert "install a C compiler" in unbuilt["reason"]
    assert off == {"modules": list(MODULES), "reason": "RAFTKAFKA_COMPILED is 0; unset it"}
    assert "INFO" in await cluster.logged(1, "with compiled code")
    assert await asyncio.to_thread(metric, cluster, 1) == {"none": 0}
    for node_id, gap in ((2, unbuilt), (3, off)):
        assert "WARN" in await cluster.logged(node_id, gap["reason"])
        assert await asyncio.to_thread(metric, cluster, node_id) == {gap["reason"]: len(gap["modules"])}

    async def shown():
        lines = re.findall(
            r"^slow: Node (\d) runs without .*: (.*)$", await rk_output("cluster status", address), re.MULTILINE
        )
        return lines == [("2", unbuilt["reason"]), ("3", off["reason"])]

    await eventually(shown, "the status names both nodes")


async def test_a_silent_node_does_not_hide_the_others(new_cluster, tmp_path):
    cluster = new_cluster(3)
    await start(cluster, tmp_path, {2: SWITCHED_OFF})
    await states_become(cluster.place(1).address, "complete", "none", "complete")
    cluster.pause(3)
    await states_become(cluster.place(2).address, "complete", "none", "unknown")
