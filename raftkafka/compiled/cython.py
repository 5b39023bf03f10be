"""Stands in for the module `cython` where a source runs uncompiled and Cython is not installed."""

from contextlib import nullcontext
from typing import Final

nogil: Final = nullcontext()
