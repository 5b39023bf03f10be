from collections.abc import Sequence

from raftkafka.ports.sender import FramePart

TRUNCATED: int
DAMAGED: int

def prepare(socket: int, parts: Sequence[FramePart], trusted_s: float, /) -> object: ...
def outcome(job: object, /) -> tuple[int, int, int]: ...
def interrupt(job: object, /) -> None: ...
