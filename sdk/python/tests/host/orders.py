"""Routes that start a workflow through clients which the module has used before any fork."""

import asyncio
import os

import django
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import path
from fastapi import FastAPI

from assent import AsyncClient, Client, Workflow

ECHO = Workflow("echo", input=str, result=str)
QUEUE = os.environ["QUEUE"]
client, async_client = Client(os.environ["NODE"]), AsyncClient(os.environ["NODE"])
client.query("warm")


def order(gid):
    return client.start_workflow(ECHO, gid, gid, queue=QUEUE).result(wait=60)


async def async_order(gid):
    return await (await async_client.start_workflow(ECHO, gid, gid, queue=QUEUE)).result(wait=60)


def order_in_a_new_loop(gid):
    return asyncio.run(async_order(gid))


api = FastAPI()
api.get("/blocking/{gid}")(order)
api.get("/async/{gid}")(async_order)


def view(_, gid):
    return JsonResponse(order(gid), safe=False)


async def async_view(_, gid):
    return JsonResponse(await async_order(gid), safe=False)


urlpatterns = [path("blocking/<gid>", view), path("async/<gid>", async_view)]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
django.setup()
wsgi, asgi = get_wsgi_application(), get_asgi_application()
