"""A scheduler for tests of sliced work."""

import asyncio
from itertools import count

from raftkafka.broker.turns import OF_LOOPS, Turns


def pause_at_every_mark():
    """Give the running loop a scheduler whose slices are always used up."""
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=count().__next__)
