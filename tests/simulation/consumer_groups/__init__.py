"""The scenario `groups`: members of both group protocols under faults, and the checks of G1 to G9."""
