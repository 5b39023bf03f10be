"""Runs inside a fuzzer: imports a target, with the instrumented builds in place of the package's compiled modules."""

from __future__ import annotations

import gc
import json
import os
import sys
from importlib import import_module
from importlib.util import spec_from_file_location
from itertools import count

CALLS_BETWEEN_COUNTS = 4_096
OBJECTS_MAX = 20_000
"""LeakSanitizer misses a leaked tuple or list, because the garbage collector still points to it."""


class InstrumentedModules:
    def __init__(self, paths):
        self._paths = paths

    def find_spec(self, name, path=None, target=None):
        return spec_from_file_location(name, self._paths[name]) if name in self._paths else None


def load():
    """The function that checks one input."""
    paths = json.loads(os.environ["FUZZ_MODULES"])
    sys.meta_path.insert(0, InstrumentedModules(paths))
    target, calls = import_module(os.environ["FUZZ_TARGET"]), count(1)
    assert {name: sys.modules[name].__file__ for name in paths} == paths
    for seed in target.seeds():  # fills caches, and imports what is imported on first use
        target.check(seed)
    gc.freeze()

    def check(content):
        target.check(content)
        if next(calls) % CALLS_BETWEEN_COUNTS == 0:
            gc.collect()
            assert len(gc.get_objects()) < OBJECTS_MAX, "objects leak"

    return check
