"""Where `make conformance-jars` puts the jars of MirrorMaker 2."""

from __future__ import annotations

from typing import Final

from tests.support.paths import ROOT

MIRROR_MAKER: Final = ROOT / ".conformance" / "mirror-4.4"
