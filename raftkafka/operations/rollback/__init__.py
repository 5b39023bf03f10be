"""The way back to Kafka after a move, around a run of MirrorMaker 2."""
