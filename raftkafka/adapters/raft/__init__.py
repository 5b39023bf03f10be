"""Raft. pysyncobj's algorithm on our event loop, with our journal, snapshots, links and fixes.

See docs/design/raft.md.
"""
