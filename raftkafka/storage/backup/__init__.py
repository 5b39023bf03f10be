"""The objects of a continuous backup: their names, their bytes, and which of them stay. Pure."""
