"""Runs a trace function over the code of one test."""

import gc
import sys
from contextlib import contextmanager


@contextmanager
def traced_by(trace):
    """The collector rests meanwhile, because the trace function would see the finalizers of other tests' garbage.

    Python 3.15 even crashes if one of those ends a greenlet that has been suspended since before the first tracing.
    """
    earlier = sys.gettrace()
    gc.disable()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(earlier)
        gc.enable()
