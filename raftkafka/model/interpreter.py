"""The former loader. It goes with its last user, `frozen_cycles`."""

from raftkafka.compiled import suits_interpreter

suits_compiled = suits_interpreter
