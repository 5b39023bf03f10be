"""How long share groups wait for their writes (docs/design/share-groups.md).

A write that is given up is written again, and takes just as long. So these timeouts do not detect failures: they are as
long as they can be, and a wait ends earlier if its partition gets another leader.

A leader gives a write up only when its partition has a new leader epoch, its connection ends, or 40 s have passed.
"""

from __future__ import annotations

from typing import Final

REQUEST_TIMEOUT_S: Final = 25.0
"""For all the writes of one client's request. Clients usually give a request up after 30 s."""
WRITE_TIMEOUT_S: Final = 40.0
"""For a state or a dead letter. It may need two syncs, and by default a disk hangs if one takes 20 s."""
