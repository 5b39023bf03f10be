"""Shows that a build works on this machine. builds.py gives this file to the build's own Python."""

import ctypes
import subprocess
import sys
import sysconfig
from pathlib import Path

from raftkafka.testing import BlockingCluster

# A node loads many libraries only when it needs them, and a compiled one may lack a library of the system.
for library in Path(sysconfig.get_path("platlib")).rglob("*.so"):
    if "raftkafka" not in library.relative_to(sysconfig.get_path("platlib")).parts:
        ctypes.CDLL(str(library))

with BlockingCluster(processes=True, topics=["trial"]) as cluster:
    rk = [str(Path(sys.executable).with_name("rk")), "produce", "trial", "--bootstrap-server", cluster.bootstrap]
    subprocess.run(rk, input=b"a record\n", check=True)
    assert [record.value for record in cluster.records("trial", at_least=1)] == [b"a record"]
