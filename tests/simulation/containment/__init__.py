"""The upkeep scenario with small disks, failing tasks and wiped majorities: `make sim SCENARIO=containment`.

This is `upkeep` on disks that are up to 88 % full. It adds the faults `task_failure` and `disk_fills`, in which other
files take most of the free space. Once the controller has stopped acting, a client writes into the space that C1
promises. The disks are then enlarged, and the cluster must come to rest.

In a quarter of the runs (`wiped_majority`), a majority of the voters restarts with empty disks, builds another history,
and then meets the other nodes. `test_another_history.py` covers voters that return with older copies of their disks.
"""
