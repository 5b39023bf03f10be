"""The scenario `links`: two clusters, and a link that makes the target follow the source.

Two clusters share one network. Each has its own faults, again during the promotion, and `sites_cut` cuts all paths
between them. The source's operator may create a topic again, or truncate one with an unclean election. The target's
operator pauses and throttles the link, sometimes until the source has removed a marker. It then promotes the link
cleanly or by force. Faults that destroy data spare a cluster of one node, and runs with an unclean election.

Not simulated: Apache Kafka as the source, TLS, logins, patterns, and groups with members.
"""
