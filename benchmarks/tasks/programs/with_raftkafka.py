import marks

from raftkafka.tasks import task


@task
def empty(of):
    marks.count_job(of)


@task
def timed(enqueued_s):
    marks.note_delay(enqueued_s)


if __name__ == "__main__":
    marks.main(empty.enqueue, timed.enqueue)
