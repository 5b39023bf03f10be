"""Links: this cluster follows another one (ADR 47). Layer 3.

Leaders copy the records (`copiers`, `fetcher`, `copy`). The controller follows everything else, and promotes
(`service`, `follower`, `promotion`).
"""
