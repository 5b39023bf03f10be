"""The scenario `keys`: serial and unique jobs in a topic with a rate, and the checks of S11 to S13.

Three workers run serial and unique jobs, and half of the seeds have a rate. Workers are never paused, because a paused
worker cannot end its jobs. Clocks do not jump.
"""
