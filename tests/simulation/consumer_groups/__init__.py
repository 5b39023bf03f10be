"""The scenario `groups`: members of both group protocols under faults, and the checks of G1 to G9.

One group has two to four instances with either protocol, some of them static. They lose responses, change their
subscriptions, stall and are killed. A member may never release a partition, or run twice with one instance id. Only the
checks of G6 and G9 look inside a node.

Not simulated: groups that are large enough to be assigned in the background.
"""
