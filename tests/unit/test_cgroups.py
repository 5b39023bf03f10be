"""Limits are read from directory trees that imitate what Linux shows on hosts and in containers."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from raftkafka import _cores
from raftkafka._cgroups import cpu_quota, memory_limit_bytes

GIB = 1 << 30
NO_LIMIT_IN_V1 = 9223372036854771712
UNIFIED = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate"


def version_1(top: str, controllers: str) -> str:
    return f"40 36 0:36 {top} /sys/fs/cgroup/{controllers} ro,relatime master:9 - cgroup cgroup rw,{controllers}"


def machine(root: Path, groups: list[str], mounts: list[str], files: dict[str, object]) -> Path:
    contents = {
        "proc/self/cgroup": "\n".join(groups),
        "proc/self/mountinfo": "\n".join(["22 1 8:1 / / rw - ext4 /dev/sda1 rw", *mounts]),
        **{f"sys/fs/cgroup/{name}": value for name, value in files.items()},
    }
    for name, value in contents.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"{value}\n")
    return root


@pytest.mark.parametrize(
    ("groups", "mounts", "files", "memory", "cores"),
    [
        pytest.param(["0::/"], [UNIFIED], {"memory.max": GIB, "cpu.max": "150000 100000"}, GIB, 1.5, id="v2 container"),
        pytest.param(["0::/"], [UNIFIED], {"memory.max": "max", "cpu.max": "max 100000"}, None, None, id="v2 no limit"),
        pytest.param(
            ["0::/pods/pod/app"],
            [UNIFIED],
            {
                "pods/memory.max": 8 * GIB,
                "pods/pod/memory.max": 2 * GIB,
                "pods/pod/app/memory.max": "max",
                "pods/other/memory.max": 1,
                "pods/cpu.max": "50000 100000",
                "pods/pod/app/cpu.max": "400000 100000",
            },
            2 * GIB,
            0.5,
            id="v2 nested",
        ),
        pytest.param(
            ["0::/a:b.service"],
            [UNIFIED],
            {"a:b.service/memory.max": 2 * GIB, "a:b.service/memory.high": GIB},
            GIB,
            None,
            id="v2 MemoryHigh",
        ),
        pytest.param(["0::/../other"], [UNIFIED], {"memory.max": GIB}, GIB, None, id="v2 outside the namespace"),
        pytest.param(
            ["4:memory:/docker/abc", "2:cpu,cpuacct:/docker/abc", "1:cpuset:/"],
            [version_1("/docker/abc", "memory"), version_1("/docker/abc", "cpu,cpuacct"), version_1("/", "cpuset")],
            {
                "memory/memory.limit_in_bytes": GIB,
                "cpu,cpuacct/cpu.cfs_quota_us": 200000,
                "cpu,cpuacct/cpu.cfs_period_us": 100000,
            },
            GIB,
            2.0,
            id="v1 container",
        ),
        pytest.param(
            ["4:memory:/pod/app"],
            [version_1("/pod/app", "memory")],
            {
                "memory/memory.limit_in_bytes": NO_LIMIT_IN_V1,
                "memory/memory.stat": f"cache 5\nhierarchical_memory_limit {GIB}\nhierarchical_memsw_limit 7",
            },
            GIB,
            None,
            id="v1 hidden ancestor",
        ),
        pytest.param(
            ["4:memory:/", "1:cpu:/"],
            [version_1("/", "memory"), version_1("/", "cpu")],
            {"memory/memory.limit_in_bytes": NO_LIMIT_IN_V1, "cpu/cpu.cfs_quota_us": -1, "cpu/cpu.cfs_period_us": 1000},
            None,
            None,
            id="v1 no limit",
        ),
        pytest.param(
            ["4:memory:/a/b", "0::/a/b"],
            [version_1("/", "memory"), UNIFIED.replace("/cgroup ", "/cgroup/unified ", 1)],
            {"memory/a/memory.limit_in_bytes": GIB, "memory/a/b/memory.limit_in_bytes": 3 * GIB},
            GIB,
            None,
            id="hybrid",
        ),
        pytest.param(
            ["0::/"],
            [UNIFIED.replace("/cgroup ", r"/cgroup/a\040b ", 1)],
            {"a b/memory.max": GIB},
            GIB,
            None,
            id="a space in the mount point",
        ),
        pytest.param(
            ["nonsense", "0::/"], ["-", " - ", UNIFIED], {"memory.max": "1e9", "cpu.max": "5 0"}, None, None, id="junk"
        ),
    ],
)
def test_the_lowest_limit_counts(tmp_path, groups, mounts, files, memory, cores):
    root = machine(tmp_path, groups, mounts, files)
    assert (memory_limit_bytes(root), cpu_quota(root)) == (memory, cores)


def test_a_system_without_control_groups_has_no_limits(tmp_path):
    assert (memory_limit_bytes(tmp_path), cpu_quota(tmp_path)) == (None, None)


@pytest.mark.parametrize(("quota", "cores"), [(None, 8), (0.25, 1), (1.0, 1), (2.5, 3), (64.0, 8)])
def test_the_quota_limits_the_usable_cores(monkeypatch, quota, cores):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(8)), raising=False)
    monkeypatch.setattr(_cores, "cpu_quota", lambda: quota)
    assert _cores.usable_cores() == cores
