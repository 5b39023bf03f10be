"""Automatic balancing, repair and voter replacement under faults: `make sim SCENARIO=upkeep`.

A run has three or five voters and up to two observers, with `cluster.auto.balance.enable=true`. A node counts as absent
after 2.5 or 4 seconds. In the events of one seed, the lines of the controller's actions begin with `==`. The scenario
uses most faults of processes and the network, and these:

- `absence`: A node returns before, while or after its replicas are rebuilt.
- `gone`: A node stays away, unless the cluster needs its vote, its records or its space after the faults.
- `empty_disk`: One node per run restarts without any files, if the cluster can survive that.
- `no_majority`: All links between nodes fail for longer than a node may be absent.
- `ambush`: The controller is killed, loses power or is isolated just after it has acted.
"""
