import os

import marks
from celery import Celery

app = Celery(broker=os.environ["REDIS_URL"])


@app.task(name="empty")
def empty(of):
    marks.count_job(of)


@app.task(name="timed")
def timed(enqueued_s):
    marks.note_delay(enqueued_s)


if __name__ == "__main__":
    marks.main(empty.delay, timed.delay)
