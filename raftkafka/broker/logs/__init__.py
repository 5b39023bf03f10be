"""The log directories of this broker, and the background work on their logs."""
