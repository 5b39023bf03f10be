"""Delivers the records of share groups at the leaders of their partitions (KIP-932).

See docs/design/share-groups.md.
"""
