"""Plain frames: the requests that arrive all day, served without the dispatch (ADR 62). Layer 4."""
