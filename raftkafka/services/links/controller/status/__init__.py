"""Measures and describes the progress of a link.

The link's description names the reason for a standstill after these times:

- A full disk, or an error of the source: at once, by the leader (`leader/standstill.py`).
- Empty answers, slow or too few replicas, the throttle or a quota: after 12 s, or 25 s if other partitions advance.
- Any other partition that has a lag, or an unknown one, and does not advance: after 20 s, and at once by a new
  controller (`standstills.py`).
- A group whose offsets cannot be read or stored: after 15 s (`metadata/group_failures.py`).
- A round that makes no progress: after 45 s (`periodic_duty.py`).

The cluster's health shows these problems, unless the link is paused or promoted (`link_watch.py`):

- The source refuses connections or logins for 15 s, or does not answer for 20 s.
- A topic is stopped. That shows within 5 s.
- A copy stands still, 15 to 20 s after the description names a reason.
- A part cannot follow although the source answers, 15 s after the description names it.
- A job makes no progress for 45 s.
"""
