"""The files of a secured cluster on several machines, which `rk deploy` writes."""
