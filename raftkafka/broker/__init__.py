"""The core of a broker: its partitions and their logs, writes, reads, replication, and the controller.

It is asynchronous, with no sockets and no wire formats. `coordinators`, `handlers` and `services` build on it.
"""
