"""Checks a bundle of `rk deploy` against this machine, and installs its files. install.sh runs it.

It uses only the standard library, so that a wrong bundle is refused before anything is installed.
"""
