"""The recipes of the manual that serve requests, each with the project that it needs around it."""

import os
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from processes import ROOT, running


def block(page: str, mark: str) -> str:
    """Returns the only code block of a page that contains the mark, and notes it for .ci/docs/guide.py."""
    blocks = re.findall(r"^```\w+\n(.*?)^```$", (ROOT / f"docs/{page}.md").read_text(), re.M | re.S)
    (code,) = (code for code in blocks if mark in code)
    with open(os.environ["ZKCOORD_TEST_RAN"], "a") as notes:
        notes.write(code)
    return code


def middleware(name: str) -> str:
    return (ROOT / "examples/middleware" / name).read_text()


@dataclass(frozen=True)
class Server:
    """How to run a program: its file, the command, and the code before and after the recipe."""

    file: str
    command: str
    before: str
    after: str = ""


OWN_DJANGO = "from own_django import *\nfrom django.urls import path\n"
URLS = 'urlpatterns = [path("accounts/<int:number>/deposits", deposit)]\n'
OWN_NODE = "import { charge, depositWithoutLock, readRows, sendReminders, writeReport } from './own.mjs'\n"
UVICORN = "uvicorn --log-level warning --timeout-graceful-shutdown 5 --port $PORT bank:application"
NODE = "node --import ./timeout.mjs bank.mjs"

DJANGO = Server(
    "bank.py",
    "gunicorn --preload --workers 2 --timeout 600 --log-level warning --bind 127.0.0.1:$PORT bank",
    OWN_DJANGO,
    URLS + "from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()\n",
)
ASYNC_DJANGO = Server(
    "bank.py",
    UVICORN,
    OWN_DJANGO + "from timeout import with_timeout\n",
    URLS.replace("deposit)", "async_deposit)")
    + "from django.core.asgi import get_asgi_application\napplication = with_timeout(get_asgi_application())\n",
)
FASTAPI = Server(
    "bank.py",
    UVICORN,
    "from own_fastapi import *\nfrom timeout import with_timeout\n",
    "application = with_timeout(app)\n",
)
JAVASCRIPT = Server("bank.mjs", NODE, OWN_NODE)
TYPESCRIPT = Server("bank.mts", NODE, OWN_NODE)


@dataclass(frozen=True)
class Recipe:
    """A request adds 1 to the balance of the account ``{}``, unless it is a GET."""

    server: Server
    code: str
    request: str = "POST /accounts/{}/deposits"
    # A rate limit has none.
    lock: str | None = "/locks/accounts/{}"
    # The body of a whole response, for a stream.
    body: bytes | None = None
    has_database: bool = True
    checks_guard: bool = False


PAYMENT = {"request": "POST /orders/{}/payment", "lock": "/locks/orders/{}"}
EXPORT = {"request": "GET /export", "lock": "/locks/export", "body": b"first\nlast\n"}
NODE_ROUTE = "app.post('/accounts/:number/deposits', depositWithoutLock)\napp.get('/',"

django = block("transactions", "JsonResponse")
fastapi = block("frameworks", "lifespan")
express = block("frameworks", "'express'")

RECIPES = {
    "django_transaction": Recipe(DJANGO, django, checks_guard=True),
    "django_async_transaction": Recipe(
        ASYNC_DJANGO, django + block("transactions", "sync_to_async"), checks_guard=True
    ),
    "fastapi_transaction": Recipe(FASTAPI, block("transactions", "fastapi"), checks_guard=True),
    "express_transaction": Recipe(JAVASCRIPT, block("transactions", "express"), checks_guard=True),
    "fastapi_payment": Recipe(FASTAPI, fastapi, **PAYMENT),
    "express_payment": Recipe(JAVASCRIPT, express, **PAYMENT),
    "nestjs_payment": Recipe(TYPESCRIPT, block("frameworks", "@nestjs"), **PAYMENT),
    "fastapi_stream": Recipe(FASTAPI, fastapi + block("frameworks", "read_rows"), **EXPORT),
    "express_stream": Recipe(
        JAVASCRIPT, express.replace("app.use(", block("frameworks", "readRows") + "app.use("), **EXPORT
    ),
    "fastify_leader": Recipe(
        JAVASCRIPT, block("frameworks", "'fastify'"), "GET /leader", lock=None, has_database=False
    ),
    "django_limit": Recipe(
        DJANGO,
        middleware("django_limit.py")
        + 'settings.MIDDLEWARE = ["bank.limit"]\ndeposit = deposit_without_lock\n',
        lock=None,
    ),
    "django_throttle": Recipe(
        DJANGO,
        block("frameworks", "BaseThrottle")
        + 'from rest_framework.decorators import api_view\ndeposit = api_view(["POST"])(deposit_without_lock)\n',
        lock=None,
    ),
    "fastapi_limit": Recipe(
        FASTAPI,
        middleware("fastapi_limit.py") + 'app.post("/accounts/{number}/deposits")(deposit_without_lock)\n',
        lock=None,
    ),
    "express_limit": Recipe(
        JAVASCRIPT, middleware("express_limit.mjs").replace("app.get('/',", NODE_ROUTE), lock=None
    ),
    "fastify_limit": Recipe(
        JAVASCRIPT, middleware("fastify_limit.mjs").replace("app.get('/',", NODE_ROUTE), lock=None
    ),
}


def write_project(server: Server, code: str, folder: Path) -> None:
    """Writes a recipe into an empty folder, with the user's own code and the packages for Node."""
    shutil.copytree(Path(__file__).with_name("project"), folder, dirs_exist_ok=True)
    packages = ROOT / "bindings-node/node_modules"
    frameworks = Path(os.environ.get("ZKCOORD_TEST_FRAMEWORKS", packages))
    (folder / "node_modules").mkdir()
    (folder / "node_modules/zkcoord").symlink_to(packages.parent)
    for name in ("@nestjs", "express", "fastify", "pg", "reflect-metadata"):
        (folder / "node_modules" / name).symlink_to(frameworks / name)
    on_loopback = re.sub(r"listen\(process\.env\.PORT[^,)]*", r"\g<0>, '127.0.0.1'", code)
    (folder / server.file).write_text(server.before + on_loopback + server.after)
    if server is TYPESCRIPT:
        options = ["--ignoreConfig", "--noCheck", "--noResolve", "--experimentalDecorators"]
        compiler = [packages / ".bin/tsc", *options, "--module", "nodenext"]
        subprocess.run([*compiler, server.file], cwd=folder, check=True)


@contextmanager
def serving(command: str, folder: Path, port: int, **settings: str) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a web server at ``$PORT``. Its output goes to ``server.log``."""

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    environment = {**os.environ, "HOME": str(folder), "PORT": str(port), **settings}
    with (
        open(folder / "server.log", "ab") as log,
        running(
            ["sh", "-c", f"exec {command}"], listens, cwd=folder, env=environment, stdout=log, stderr=log
        ) as process,
    ):
        yield process
