import os

import dramatiq
import marks
from dramatiq.brokers.redis import RedisBroker

dramatiq.set_broker(RedisBroker(url=os.environ["REDIS_URL"]))


@dramatiq.actor
def empty(of):
    marks.count_job(of)


@dramatiq.actor
def timed(enqueued_s):
    marks.note_delay(enqueued_s)


if __name__ == "__main__":
    marks.main(empty.send, timed.send)
