"""All features in one cluster and on one topic: `make sim SCENARIO=everything`."""
