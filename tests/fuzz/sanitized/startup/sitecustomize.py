"""Puts sanitized builds in place of the compiled modules. Python imports this at startup if it is on PYTHONPATH."""

import json
import os
import sys
from importlib.util import spec_from_file_location
from pathlib import Path

PATHS = json.loads(os.environ["SANITIZED_MODULES"])
LOADS = Path(os.environ.get("SANITIZED_LOADS", os.devnull))


class SanitizedModules:
    def find_spec(self, name, path=None, target=None):
        if name not in PATHS:
            return None
        with LOADS.open("a") as loads:
            loads.write(f"{os.getpid()} {name}\n")
        return spec_from_file_location(name, PATHS[name])


sys.meta_path.insert(0, SanitizedModules())
