"""Plain frames: the requests that arrive all day, served without the dispatch (ADR 65). Layer 4."""
