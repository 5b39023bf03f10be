"""Decisions: pure functions from an image and a request to commands and a response, a module per family.

`decide` never changes anything: the commands do, once Raft has committed them. They are guarded, so a decision
that has become stale in between is refused by `apply`, and the response, which is built from the resulting image,
reports that.
"""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.metadata.commands import Command
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response
from raftkafka.model.frozen import frozen


@frozen
class Decision[Reply: Response = Response]:
    """`respond` builds the response from the image after `commands` are applied, or from any image if there are none.

    It checks the image instead of trusting the decision, because only the committed state counts.
    """

    commands: tuple[Command, ...] = ()
    respond: Callable[[Image], Reply]
