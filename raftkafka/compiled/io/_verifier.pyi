# Linux only

from typing import TypeAlias

_Reads: TypeAlias = tuple[tuple[int, int, int, bytes, bool], ...]
_Outcomes: TypeAlias = list[tuple[tuple[int, int, int, int], bytes | None] | OSError]

def prepare(reads: _Reads, /) -> object: ...
def outcomes(job: object, /) -> _Outcomes: ...
def read_cached(reads: _Reads, /) -> _Outcomes: ...
