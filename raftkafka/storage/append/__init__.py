"""Adds batches to the end of a log.

After a write that has passed the rules for rolls and disk space, `Segments.write` computes the size, timestamp and
offset up to which the active segment needs neither. Appends within this *room* skip those rules. A roll, a truncation,
a new epoch, a full abort index or a new configuration ends it. A segment whose first batch has no timestamp gets no
room.

On ext4, the loop can wait while the file system reads a block bitmap from a busy device. It waits in `fallocate`, which
reserves up to 16 MiB ahead on a disk with ample room. Without that call it waits at least as long in `write`, and a
thread that reserves space would hold the lock that `write` needs.
"""
