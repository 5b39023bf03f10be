"""The upkeep scenario with small disks, failing tasks and wiped majorities: `make sim SCENARIO=containment`."""
