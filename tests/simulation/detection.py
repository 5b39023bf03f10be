"""Counts the seeds that a scenario needs until a checker detects a deliberate bug."""

from __future__ import annotations

import argparse
import multiprocessing
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from functools import partial
from typing import NamedTuple

Mutation = Callable[[], AbstractContextManager[None]]
"""Switches a bug on."""


class Detection(NamedTuple):
    """`seeds` is None if no seed detected the bug."""

    name: str
    seeds: int | None
    invariants: tuple[str, ...]


class MutationOutOfDateError(Exception):
    """The mutation no longer fits the code: it raises instead of misbehaving."""


def search(
    name: str, mutation: Mutation, violations: Callable[[int], Iterable[str]], *, seeds_max: int, first: int
) -> Detection:
    """Run seeds with the bug enabled until a checker finds it. `violations` runs the scenario for one seed.

    Raises:
        MutationOutOfDateError: a violation only shows that the mutation no longer fits the code.
    """
    for count, seed in enumerate(range(first, first + seeds_max), start=1):
        with mutation():
            found = list(violations(seed))
        misfits = [each for each in found if "TypeError(" in each or "AttributeError(" in each]
        if misfits:
            raise MutationOutOfDateError(f"{name}: {misfits[0]}")
        if found:
            return Detection(name, count, tuple(dict.fromkeys(each.split(":")[0] for each in found)))
    return Detection(name, None, ())


def print_table(
    prog: str, mutations: Mapping[str, Mutation], detect: Callable[[str, int], Detection], *, seeds_max: int
) -> int:
    """Print one row per bug; return 1 if any was missed. `detect` takes a name and the maximum number of seeds."""
    parser = argparse.ArgumentParser(prog=prog)
    parser.add_argument("names", nargs="*", metavar="name", help=", ".join(mutations))
    parser.add_argument("--seeds", type=int, default=seeds_max, help="for each bug, at most")
    parser.add_argument("--jobs", type=int, default=1, help="processes, each with a bug of its own")
    options = parser.parse_args()
    missed = 0
    with multiprocessing.get_context("fork").Pool(options.jobs, maxtasksperchild=1) as pool:
        for found in pool.imap(partial(detect, seeds_max=options.seeds), options.names or mutations):
            missed += found.seeds is None
            name = found.name.replace("_", " ")
            print(f"| {name} | {found.seeds or 'not found'} | {', '.join(found.invariants)} |", flush=True)
    return 1 if missed else 0
