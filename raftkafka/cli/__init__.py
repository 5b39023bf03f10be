"""`rk`. The folder `commands` has a module per noun, and the modules here serve several commands."""
