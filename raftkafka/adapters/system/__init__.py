"""The clock, the environment, the logs and the service manager of this process."""
