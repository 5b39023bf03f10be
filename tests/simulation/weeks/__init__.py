"""The scenario `weeks`: hours or weeks pass between the steps, with the default of every retention and expiry.

`export.write_aged_cluster(seed, folder)`, or `python -m tests.simulation.weeks.export FOLDER --seed N`, writes the nodes of
one run into a real folder. Real nodes start with `node-N/server.properties`, and `expected.json` has the last committed values.

About five months pass on three nodes, with the default of every retention and expiry. Only the tiered topic sets its
own. Between two steps, all wall clocks move by an hour to 20 days. Work that measures a long time by the event loop's
clock does not notice that, unless it waits in `runner.pause` or is listed in `weeks/calendar.py`. `SECONDS_OF_FAULTS`
has no effect.

1. For ten steps, one node at a time is away. `FAULTS` can name how: `stop`, `kill`, `power`, `isolate` or `pause`.
   After its return, it usually leads all partitions.
2. For nine weeks, each week has the same load. In half of the runs, one node is away for all of them.
3. In runs with a backup, the backup is verified, and the compacted topic is restored.

`weeks/checks.py` compares the replicas and the coordinators with what was acknowledged. Every transaction must end,
expired state must be gone, and no replica may grow in the last weeks. No control batch may be empty, and a topic that
is created again may have no offset of its predecessor.

Not simulated: topics with several partitions, consumer groups with members, two absent nodes, links, and a compacted
topic that becomes tiered.
"""
