"""The HTTP listener: connection limits, authentication, metrics and health. The console serves other paths."""
