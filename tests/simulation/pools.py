"""Processes that inherit the scenarios and the deliberate bugs of their parent."""

from __future__ import annotations

import multiprocessing
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing.pool import Pool


@contextmanager
def forking_pool(jobs: int, *, tasks_each: int, initializer: Callable[[], object] | None = None) -> Iterator[Pool]:
    """A process is replaced after `tasks_each` tasks."""
    with warnings.catch_warnings():
        # The pool forks beside its own threads. As an error, Python's warning would end the one that replaces processes.
        warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
        with multiprocessing.get_context("fork").Pool(jobs, initializer, maxtasksperchild=tasks_each) as pool:
            yield pool
