"""The environment and the files of this process, for settings that refer to them."""

from __future__ import annotations

import os
from collections.abc import Mapping

from raftkafka._input_files import SETTINGS, checked_path, read_bounded


class OsSurroundings:
    """Implements `settings.files.surroundings.Surroundings`. Relative paths begin at the working directory, as in Kafka."""

    def __init__(self, environment: Mapping[str, str] = os.environ) -> None:
        self.environment = environment

    def read(self, path: str) -> bytes:
        return read_bounded(path, SETTINGS)

    def real_path(self, path: str) -> str:
        return os.path.realpath(checked_path(path), strict=True)
