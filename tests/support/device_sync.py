"""Lets a test replace the system calls of syncs, which compiled code would make in C."""

from __future__ import annotations

from functools import cache
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

from raftkafka.adapters.disk import device_sync


@cache
def uncompiled_device_sync():
    """A copy of the module that runs its source, and so calls the functions of `raftkafka.model.compiled.system`."""
    spec = spec_from_file_location(device_sync.__name__, Path(device_sync.__file__).with_name("device_sync.py"))
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
