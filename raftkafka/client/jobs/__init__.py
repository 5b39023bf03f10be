"""The records of tasks, and what programs, `rk jobs` and the console do with a job by its id."""
