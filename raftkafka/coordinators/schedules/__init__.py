"""Delayed delivery (docs/design/delayed-delivery.md).

Every replica of a schedule reads its log (`replay`). The leader delivers the due records (`delivery`), and the leader of
their target appends them once (`receiving`).
"""
