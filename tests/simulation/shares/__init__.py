"""The scenario `shares`: a share group under all faults, and the checks of S1 to S9."""
