"""The parts of the scenario `link`: copies of a backlog, MirrorMaker 2, and the turns of a node with many mirrors."""
