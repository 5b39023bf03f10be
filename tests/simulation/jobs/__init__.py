"""The scenario `jobs`: the shipped worker of a share group, with the jobs and deploys of a real queue.

Two to four workers run `ShareConsumer.run`, and are deployed, killed and paused. Their jobs are slow, fail, hang or
kill their process. The cluster is calm for 2 seconds before its faults begin. In half of the runs, the topic is created
after the subscription.

Not simulated: handlers that run in threads, and groups so large that a member gets only some partitions.
"""
