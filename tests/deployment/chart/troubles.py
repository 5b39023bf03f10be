"""Stories of changes that start from a cluster that is unhealthy, changed by hand, or of the previous release."""

from __future__ import annotations

import re
from typing import Final

import pytest

from tests.deployment.chart.charts import RELEASE, run
from tests.deployment.chart.control_plane import PATIENCE_S
from tests.deployment.chart.installation import Installation
from tests.deployment.chart.load import Load
from tests.support.waiting import wait_until


def pod_down(it: Installation) -> None:
    """Rollouts wait for a pod that is away, and mend pods that cannot run."""
    it.helm("install", {"image": {"tag": "missing"}})
    it.helm("upgrade", {"replicas": 3})
    _begin(it, 3)
    it.done("an installation with a wrong image, mended by an upgrade")

    _take_away(it, 0)
    before, last = it.uids(), it.pods()[-1]
    it.kubectl("rollout", "restart", f"statefulset/{RELEASE}")
    wait_until(lambda: "the rollout waits" in last.log.read_text(), "the decision to wait", timeout_s=PATIENCE_S)
    it.done("a restart waits for pod 0")

    # Pod 0 gets the wrong image first, so only the rollback can mend it.
    it.helm("upgrade", {"image": {"tag": "missing"}}, "--no-hooks")
    wait_until(lambda: _image(it, 0).endswith(":missing"), "the replacement of pod 0", timeout_s=PATIENCE_S)
    it.kubelet.unscheduled.clear()
    it.done("an upgrade to a wrong image stops no other pod")
    assert it.uids() == before

    run("helm", "rollback", RELEASE, "--namespace", it.namespace)
    it.wait(3, without=before)
    it.done("a rollback mends pod 0 and goes on")
    it.finish()


def by_hand(it: Installation) -> None:
    """After kubectl has changed the StatefulSet, Helm shrinks it or refuses with all nodes in place."""
    it.helm("install", {})
    _begin(it, 3)
    it.kubectl("scale", "statefulset", RELEASE, "--replicas=4")
    it.helm("upgrade", {"replicas": 5})
    it.wait(5)
    it.done("3 to 4 nodes by kubectl, and to 5 by Helm")

    it.kubectl("label", "--overwrite", "statefulset", RELEASE, "app.kubernetes.io/version=ours")
    for values, reason in (({"replicas": 3}, "conflict"), ({"persistence": {"size": "1Ti"}}, "Forbidden")):
        with pytest.raises(AssertionError, match="pre-upgrade hooks failed"):
            it.helm("upgrade", values)
        assert reason in it.hook_log(), it.hook_log()
        it.wait_for_members(5, 3)
        it.kubectl("label", "statefulset", RELEASE, "app.kubernetes.io/version-")
    it.done("shrinks that Kubernetes would refuse remove no node")

    _take_away(it, 1)
    it.kubectl("scale", "statefulset", RELEASE, "--replicas=4")
    last = it.pods()[-1]
    wait_until(
        lambda: re.search("rk: waiting for (?!pod)|Removed", last.log.read_text()),
        "the removal or its obstacle",
        timeout_s=PATIENCE_S,
    )
    it.done("5 to 4 nodes by kubectl while pod 1 is away")
    it.kubelet.unscheduled.clear()
    it.wait(4)
    it.wait_for_members(4, 3)

    _take_away(it, 3)
    it.helm("upgrade", {"replicas": 3})
    it.wait(3)
    it.wait_for_members(3, 3)
    it.kubelet.unscheduled.clear()
    it.done("4 to 3 nodes by Helm while pod 3 is away")
    it.finish()


def cached_names(it: Installation) -> None:
    """While names lag by 30 seconds, a rollout stops a pod only when the names of the others lead to them."""
    it.helm("install", {})
    _begin(it, 3)
    it.done("installed")
    it.kubelet.name_cache_s = 30
    before = it.pods()
    it.kubectl("rollout", "restart", f"statefulset/{RELEASE}")
    for old in reversed(before):
        wait_until(lambda old=old: not old.address, f"the stop of {old.name}", timeout_s=PATIENCE_S)
        names = it.kubelet.network.hosts.read_text()
        assert sum(f"{each.address} {each.name}." in names for each in it.pods()) == 2
    it.wait(3, without=[each.uid for each in before])
    it.done("a rolling restart")
    it.kubelet.name_cache_s = 0
    it.finish()


def _begin(it: Installation, replicas: int) -> None:
    it.wait(replicas)
    it.load = Load({"bootstrap.servers": f"{it.service}:9092"})


def _take_away(it: Installation, ordinal: int) -> None:
    it.kubelet.unscheduled.add(f"{RELEASE}-{ordinal}")
    it.kubectl("delete", "pod", f"{RELEASE}-{ordinal}")


def _image(it: Installation, ordinal: int) -> str:
    pod = it.api.get(f"/api/v1/namespaces/{it.namespace}/pods/{RELEASE}-{ordinal}")
    return pod["spec"]["containers"][0]["image"] if pod else ""


TROUBLES: Final = (pod_down, by_hand, cached_names)
