"""raftkafka's own tasks, beside those of Django. Each loses its connection, as when the database restarts."""

from asgiref.sync import sync_to_async
from django.db import connection

from raftkafka.tasks import task


@task(result=True, retries=0)
def count():
    [number] = connection.cursor().execute("SELECT 7").fetchone()
    connection.connection.close()
    return number


@task(result=True, retries=0)
async def acount():
    return await sync_to_async(count)()
