"""The compiled part of `Producer.send`."""
