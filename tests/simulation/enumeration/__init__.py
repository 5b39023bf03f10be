"""Tries each crash, each damaged file and each failing disk call of short scripts, on whole nodes in the simulator.

It knows no file of the node, and judges by what clients see. It therefore also runs on the package of an earlier release.

To judge an earlier release, run the command in a folder with links to that release's built `raftkafka`, and to today's
`tests` and `benchmarks`.
"""

import sys
from contextlib import nullcontext
from types import SimpleNamespace

from raftkafka.model import errors
from raftkafka.ports import disk

if not hasattr(errors, "FileError"):
    # Release 0.4.0 has one error for files and devices, and does not watch the calls that are under way.
    errors.FileError = errors.UnreadableError = errors.StorageError
    disk.Wait = tuple
    _unwatched = SimpleNamespace(during=lambda action, path: nullcontext())
    sys.modules["raftkafka.adapters.disk.waits"] = SimpleNamespace(Waits=lambda: _unwatched)
