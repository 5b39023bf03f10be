"""The connections on which a node forwards the requests of clients to the controller.

The responses on a connection keep their order. So a request that may take long has a connection of its own, and does not
delay the creation of a topic.
"""

from __future__ import annotations

from typing import Final

FORWARD: Final = "forward"
QUORUM: Final = "forward-quorum"
"""Adding a voter waits for it to catch up."""
PLANS: Final = "plans"
"""A plan can take seconds."""
LINK_CHANGES: Final = "link changes"
"""A promotion may wait for seconds."""
LINK_STATES: Final = "link states"
BACKUPS: Final = "backups"
"""These requests wait for a store."""
BACKUP_STATE: Final = "backup state"
