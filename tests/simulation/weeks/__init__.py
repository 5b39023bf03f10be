"""The scenario `weeks`: hours or weeks pass between the steps, with the default of every retention and expiry.

`export.write_aged_cluster(seed, folder)`, or `python -m tests.simulation.weeks.export FOLDER --seed N`, writes the nodes of
one run into a real folder. Real nodes start with `node-N/server.properties`, and `expected.json` has the last committed values.
"""
