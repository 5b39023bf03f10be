"""Tiered storage in a node: uploads of closed segments, retention, relief of full disks, and reads from the store.

`service.py` joins the parts. Only a node with an object store imports this package.
"""
