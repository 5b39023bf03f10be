"""The controller's half of links: follows everything but the records, and promotes.

`service` serves the requests and keeps a `link_controller` for each link, which repeats each `periodic_duty`.
"""
