"""Publishes on loopback by the workflow's commands, and installs from there. See .ci/suites/publishing.sh."""

import json
import re
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from checkout import ROOT, attempt, copy_work_tree, run
from rehearsal import PROGRAMS, TOOLS, Release, build, commands, on_loopback, registries, with_stand_ins
from stand_ins import TARGETS, VERSION, write_wheel

CRATES = (ROOT / "packaging/crates.txt").read_text().split()
# The last release whose addons had no scope.
EARLIER = "b2d4b8f0"
OTHERS = [pytest.param(target, id=target["name"]) for target in TARGETS if target["name"] != "linux-x64-gnu"]
RUNTIMES = {
    "node": "node",
    "bun": f"{TOOLS}/@oven/bun-linux-x64/bin/bun",
    "deno": f"{TOOLS}/@deno/linux-x64-glibc/deno run --allow-all",
}


@pytest.fixture(scope="module")
def state(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("state")


@pytest.fixture(scope="module")
def outside(state: Path) -> dict[str, str]:
    """An environment with the user's registries, from which an installation from git fetches TypeScript."""
    return with_stand_ins(state)


@pytest.fixture(scope="module")
def built(outside: dict[str, str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    home = tmp_path_factory.mktemp("home")
    with registries(home) as (npm, pypi):
        copy = copy_work_tree(tmp_path_factory.mktemp("checkout"))
        release = Release(copy, on_loopback(outside, home, npm, pypi))
        build(copy, release.environment)
        release.run_job("collect")
        yield release


@pytest.fixture(scope="module")
def release(built: Release, state: Path) -> Release:
    """Follows the checklist of the first upload. The first run of the job `publish` cannot reach PyPI."""
    built.run("packaging/publish.sh reserve-npm && packaging/publish.sh reserve-npm")
    built.run("packaging/publish.sh reserve-crates && packaging/publish.sh reserve-crates")

    broken = built.environment | {"TWINE_REPOSITORY_URL": built.environment["TWINE_REPOSITORY_URL"] + "gone"}
    failed = next(step for step in commands("publish") if attempt(step, built.folder, broken)[0])
    assert failed.startswith("twine")
    assert built.run("npm view zkcoord version", state).strip() == "0.0.0"
    assert not list(state.glob(f"*@{VERSION}"))
    built.run_job("publish")
    return built


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "package.json").write_text('{ "private": true }')
    shutil.copy(PROGRAMS / "lock.mjs", tmp_path)
    return tmp_path


def addons_in(project: Path) -> list[str]:
    return [file.parent.name for file in project.glob("node_modules/@zkcoord/*/zkcoord.node")]


# Publishing -----------------------------------------------------------------------------------------------------------


def test_everything_is_published_and_a_second_run_changes_nothing(release: Release, state: Path) -> None:
    release.run_job("publish")
    for name in "zkcoord", *(f"@zkcoord/{target['name']}" for target in TARGETS):
        assert json.loads(release.run(f"npm view --json {name} versions", state)) == ["0.0.0", VERSION]
    assert {file.name for file in state.glob(f"*@{VERSION}")} == {f"{crate}@{VERSION}" for crate in CRATES}
    attached = re.findall(r"(?m)^dist/(.*)", (state / "release").read_text())
    assert sorted(attached) == sorted(file.name for file in (release.folder / "dist").iterdir())


def test_a_draft_of_the_release_on_github_is_replaced(release: Release, state: Path) -> None:
    (state / "release").write_text("draft")
    release.run(commands("publish")[-1])
    assert "dist/SHA256SUMS" in (state / "release").read_text()


def test_the_job_of_macos_and_windows_takes_its_locks(built: Release, project: Path) -> None:
    steps = "\n".join(step for step in commands("native") if "--find-links" in step or "try.sh" in step)
    start = f"python3 -m venv {project}/venv && . {project}/venv/bin/activate; unset ZKCOORD_HOSTS"
    output = built.run(f"{start}; PLATFORM=linux-x64-gnu\n{steps}")
    assert re.findall(r"(\w+): token", output) == ["Python", "Node"]


def test_a_machine_builds_only_its_own_target(built: Release) -> None:
    status, output = attempt("packaging/native.sh darwin-arm64", ROOT, built.environment)
    assert (status, output) == (1, "native: this machine is linux-x64-gnu, so it cannot build darwin-arm64\n")


# Installing from the registries ---------------------------------------------------------------------------------------


def test_pip_install_takes_a_lock(release: Release, project: Path) -> None:
    release.run("python3 -m venv venv && venv/bin/pip install zkcoord && venv/bin/zkcoord --version", project)
    assert "Python: token" in release.run(f"venv/bin/python {PROGRAMS}/lock.py", project)


def test_npm_install_takes_a_lock_and_its_lock_file_suits_a_mac(release: Release, project: Path) -> None:
    assert "Node: token" in release.run("npm install zkcoord && node lock.mjs", project)
    assert addons_in(project) == ["linux-x64-gnu"]
    release.run("npm ci --os darwin --cpu arm64", project)
    assert addons_in(project) == ["darwin-arm64"]


@pytest.mark.parametrize("target", OTHERS)
def test_pip_picks_the_wheel_of_another_system(
    release: Release, project: Path, target: dict[str, str]
) -> None:
    # A Mac reports the version of its system, not that of the wheel.
    platform = target["wheel"].replace("macosx_11", "macosx_15")
    release.run(
        f"pip download --only-binary :all: --python-version 3.15 --platform {platform} zkcoord", project
    )
    with zipfile.ZipFile(next(project.glob("*.whl"))) as wheel:
        assert wheel.read("zkcoord/_zkcoord.abi3.so").decode() == target["rust"]


@pytest.mark.parametrize(("abi", "wheel"), [("cp314", "abi3"), ("cp314t", "cp314t")])
def test_only_free_threaded_python_gets_its_own_wheel(
    release: Release, project: Path, abi: str, wheel: str
) -> None:
    release.run(f"pip download --only-binary :all: --python-version 3.14 --abi {abi} zkcoord", project)
    assert f"-{wheel}-manylinux" in next(project.glob("*.whl")).name


@pytest.mark.parametrize("target", OTHERS)
def test_npm_picks_and_node_loads_the_addon_of_another_system(
    release: Release, project: Path, target: dict[str, str]
) -> None:
    system, cpu, *abi = target["name"].split("-")
    libc = {"gnu": "glibc", "musl": "musl"}.get("".join(abi))
    release.run(f"npm install --os {system} --cpu {cpu} {f'--libc {libc}' if libc else ''} zkcoord", project)
    assert addons_in(project) == [target["name"]]
    assert (project / f"node_modules/@zkcoord/{target['name']}/LICENSE-THIRD-PARTY").exists()
    (project / "load.cjs").write_text(f"""
        const fs = require('node:fs')
        const {{ readFileSync }} = fs
        fs.readFileSync = (path, ...rest) => (path === '/usr/bin/ldd' ? '{libc}' : readFileSync(path, ...rest))
        Object.defineProperties(process, {{ platform: {{ value: '{system}' }}, arch: {{ value: '{cpu}' }} }})
        process.dlopen = (_, file) => process.exit(console.log(readFileSync(file, 'utf8')))
        require('zkcoord')""")
    assert release.run("node load.cjs", project).strip() == target["rust"]


# Runtimes -------------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def installed(release: Release, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("installed")
    release.run(f"npm install --prefix . zkcoord && cp {ROOT}/bindings-node/test/package/*js .", folder)
    return folder


@pytest.mark.parametrize("runtime", RUNTIMES)
def test_a_runtime_uses_the_package(release: Release, installed: Path, runtime: str) -> None:
    release.run(f"{RUNTIMES[runtime]} import.mjs && {RUNTIMES[runtime]} require.cjs", installed)


@pytest.mark.parametrize("runtime", RUNTIMES)
@pytest.mark.parametrize(
    ("end", "code"),
    [("", 0), ("process.exit(7)", 7), ("setTimeout(() => { throw 1 })", 1), ("Promise.reject(1)", 1)],
)
def test_the_end_of_a_program_frees_its_lock(
    release: Release, installed: Path, runtime: str, end: str, code: int, tmp_path: Path
) -> None:
    acquire = f"""
        import {{ connect }} from 'zkcoord'
        const client = await connect(process.env.ZKCOORD_HOSTS, {{ sessionTimeout: 60_000 }})
        if (client.sessionTimeout < 20_000) throw new Error('the session would not outlast the wait')
        globalThis.guard = await client.mutex('/{tmp_path.name}').acquire({{ timeout: 10_000 }})
        console.log('held')
        """
    (installed / "ends.mjs").write_text(acquire + end)
    (installed / "follows.mjs").write_text(acquire)
    status, output = attempt(f"{RUNTIMES[runtime]} ends.mjs", installed, release.environment)
    assert (status, output.startswith("held")) == (code, True), output
    release.run("node follows.mjs", installed)


# Installing from git, and upgrading -----------------------------------------------------------------------------------


def documented(page: str, start: str, copy: Path) -> str:
    """Returns a command of a page of the work tree, for the commit of its copy."""
    found = re.search(rf"`({start} [^`]*git\+[^`]*)`", (ROOT / page).read_text())
    assert found, page
    return re.sub(r'git\+[^#"]*', f"git+file://{copy}", found[1]).replace("COMMIT", "main")


def test_the_readme_installs_from_git(built: Release, outside: dict[str, str], project: Path) -> None:
    run(documented("README.md", "npm install", built.folder), project, outside)
    assert "Node: token" in built.run("node lock.mjs", project)
    run("echo allow-git=root >.npmrc && npm ci && node lock.mjs", project, outside)


def test_the_manual_packs_from_git(built: Release, outside: dict[str, str], project: Path) -> None:
    run(documented("docs/installation.md", "npm pack", built.folder), project, outside)
    assert "Node: token" in built.run("npm install ./zkcoord-*.tgz && node lock.mjs", project)


def test_npm_upgrades_from_git_to_the_registry(
    release: Release, outside: dict[str, str], project: Path
) -> None:
    run(f"npm install --allow-git=root 'git+file://{ROOT}#{EARLIER}'", project, outside)
    assert list(project.glob("node_modules/zkcoord/bindings-node/*.node"))
    assert "Node: token" in release.run("npm install zkcoord@latest && node lock.mjs", project)
    assert not (project / "node_modules/zkcoord/bindings-node").exists()
    assert "git+" not in (project / "package-lock.json").read_text()


@pytest.mark.parametrize("source", ["registry", "tarballs"])
def test_npm_upgrades_from_an_addon_without_a_scope(release: Release, project: Path, source: str) -> None:
    release.run(
        f"""mkdir -p old/main old/addon && cd old && git -C {ROOT} archive {EARLIER} packaging bindings-node | tar -x
        node packaging/npm.mjs main && node packaging/npm.mjs addon linux-x64-gnu
        echo 'of an earlier release' >addon/zkcoord.node && npm pack ./main ./addon
        cd .. && npm install --offline ./old/*.tgz""",
        project,
    )
    assert (project / "node_modules/zkcoord-linux-x64-gnu").exists()
    dist = release.folder / "dist"
    tarballs = f"--offline {dist}/zkcoord-[0-9]*.tgz {dist}/zkcoord-linux-x64-gnu-*.tgz"
    release.run(f"npm install {tarballs if source == 'tarballs' else 'zkcoord@latest'}", project)
    assert "Node: token" in release.run("node lock.mjs", project)
    assert "Node: token" in release.run("npm uninstall zkcoord-linux-x64-gnu && node lock.mjs", project)


def test_pip_upgrades_from_git_to_the_index(release: Release, project: Path) -> None:
    old = project / "old"
    old.mkdir()
    wheel = write_wheel(old, "linux_x86_64", b"of an earlier release", "0.0.1").name
    system = '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n'
    (old / "pyproject.toml").write_text(system)
    (old / "backend.py").write_text(
        f"import shutil\ndef build_wheel(folder, *_, **__): shutil.copy({wheel!r}, folder); return {wheel!r}"
    )
    release.run("git init -q && git add . && git -c user.name=a -c user.email=a@invalid commit -qm old", old)
    release.run(f"python3 -m venv venv && venv/bin/pip install git+file://{old}", project)
    assert release.run("venv/bin/pip freeze", project).startswith("zkcoord @ git+file:")
    release.run(f"venv/bin/pip install --upgrade zkcoord && venv/bin/python {PROGRAMS}/lock.py", project)
    assert release.run("venv/bin/pip freeze", project) == f"zkcoord=={VERSION}\n"
