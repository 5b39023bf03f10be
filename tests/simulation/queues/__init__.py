"""The scenario `queues`: a topic that keeps the unfinished records of two share groups, and the check of S10.

A topic names two groups, and its retention would delete each record at once. One group is slow, and may begin late. In
the end, all replicas must be empty. Clocks do not jump.
"""
