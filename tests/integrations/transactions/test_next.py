"""The recipe for Next.js under a real build and server. Only oldest.sh installs Next.js, which is large."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
import zkcoord
from processes import PATIENCE, ROOT, free_port
from recipes import block, serving
from trial import wait_until
from zkcoord_testkit import ZooKeeper

FRAMEWORKS = os.environ.get("ZKCOORD_TEST_FRAMEWORKS")
OWN_CODE = """const lead = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve))
const writeReport = () => {}
"""
FILES = {
    "next.config.mjs": "export default { serverExternalPackages: ['zkcoord'] }",
    "instrumentation.js": """export async function register() {
        if (process.env.NEXT_RUNTIME === 'nodejs') await import('./loops.js')
    }""",
    "app/route.js": "export const GET = () => new Response('hello')",
}


@pytest.mark.skipif(not FRAMEWORKS, reason="needs Next.js")
def test_the_server_leads_and_serves_the_job(zookeeper: ZooKeeper, tmp_path: Path) -> None:
    (tmp_path / "app").mkdir()
    for name, code in {**FILES, "loops.js": OWN_CODE + block("frameworks", "NEXT_PHASE")}.items():
        (tmp_path / name).write_text(code)
    # Copies, because Next.js would bundle a package whose real path is not below node_modules.
    shutil.copytree(FRAMEWORKS, tmp_path / "node_modules", symlinks=True)
    unpublished = shutil.ignore_patterns("node_modules", "dist-test", "test", "src")
    shutil.copytree(ROOT / "bindings-node", tmp_path / "node_modules/zkcoord", ignore=unpublished)
    settings = {"NEXT_TELEMETRY_DISABLED": "1", "ZKCOORD_HOSTS": f"{zookeeper.hosts}/next"}
    environment = {**os.environ, "HOME": str(tmp_path), **settings}
    build = ["node_modules/.bin/next", "build"]
    subprocess.run(build, cwd=tmp_path, env=environment, check=True, timeout=3 * PATIENCE)
    start = "node_modules/.bin/next start --hostname 127.0.0.1"
    with (
        zkcoord.connect(settings["ZKCOORD_HOSTS"]) as client,
        serving(start, tmp_path, free_port(), **settings),
    ):
        wait_until(client.election("/services/reminders").leader, "it leads")
        wait_until(lambda: client.once("/jobs/report").status().next_due, "it serves the job")
