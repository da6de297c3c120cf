"""The scripts of a release that need neither a build nor a registry. .ci/suites/house.sh runs these tests."""

import json
import os
import re
import shutil
import tomllib
from pathlib import Path

import pytest
from checkout import ROOT, URL, attempt, copy_work_tree, run
from stand_ins import TARGETS, VERSION

CRATES = (ROOT / "packaging/crates.txt").read_text().split()
SET_URL = "python3 packaging/repository.py"


@pytest.fixture(scope="module")
def copy(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return copy_work_tree(tmp_path_factory.mktemp("checkout"))


def published_crates(root: Path) -> dict[str, dict[str, dict[str, object]]]:
    members = tomllib.loads((root / "Cargo.toml").read_text())["workspace"]["members"]
    manifests = [tomllib.loads((root / member / "Cargo.toml").read_text()) for member in members]
    return {it["package"]["name"]: it for it in manifests if it["package"].get("publish") is not False}


def test_the_list_has_each_published_crate_after_its_dependencies() -> None:
    crates = published_crates(ROOT)
    assert sorted(crates) == sorted(CRATES)
    for number, name in enumerate(CRATES):
        assert not set(crates[name].get("dependencies", {})) & set(CRATES[number:]), name


def test_one_command_sets_the_url_everywhere_and_replaces_an_earlier_one(copy: Path, tmp_path: Path) -> None:
    run(f"{SET_URL} https://github.com/earlier/name", copy)
    status, output = attempt(f"{SET_URL} --check {URL}", copy)
    assert (status, "Cargo.toml" in output) == (1, True), output
    run(f"{SET_URL} {URL}.git && {SET_URL} --check {URL}", copy)

    assert tomllib.loads((copy / "Cargo.toml").read_text())["workspace"]["package"]["repository"] == URL
    for name, manifest in published_crates(copy).items():
        assert manifest["package"]["repository"] == {"workspace": True}, name
    project = tomllib.loads((copy / "bindings-python/pyproject.toml").read_text())["project"]
    assert project["urls"]["Repository"] == URL
    for target in "", "darwin-arm64":
        run(f"node packaging/npm.mjs {tmp_path} {target}", copy)
        assert json.loads((tmp_path / "package.json").read_text())["repository"]["url"] == f"git+{URL}.git"
    assert f"pip install git+{URL} " in (copy / "README.md").read_text()
    left = attempt(r"git grep -nE 'earlier/name|file:///path/to/zkcoord|\bREPOSITORY\b' -- '*.md'", copy)
    assert left == (1, "")


@pytest.mark.parametrize("url", ["example/zkcoord", "git@github.com:example/zkcoord", f"{URL}/tree/main"])
def test_another_form_of_url_is_refused(copy: Path, url: str) -> None:
    before = run("git diff", copy)
    status, output = attempt(f"{SET_URL} {url}", copy)
    assert (status, "https://github.com/OWNER/NAME" in output) == (2, True), output
    assert run("git diff", copy) == before


@pytest.fixture
def dist(copy: Path) -> Path:
    """The files of a whole release, all empty."""
    names = [f"zkcoord-{VERSION}.tar.gz", f"zkcoord-{VERSION}.tgz"]
    names += [f"{crate}-{VERSION}.crate" for crate in CRATES]
    for target in TARGETS:
        name = target["name"]
        names += [f"zkcoord-{VERSION}-cp311-abi3-{target['wheel']}.whl", f"zkcoord-{name}-{VERSION}.tgz"]
        names += [f"libzkcoord-{VERSION}-{name}.tar.gz"] if name.startswith("linux") else []
        names += [f"zkcoord-{VERSION}-cp314-cp314t-{target['wheel']}.whl"] if name.endswith("gnu") else []
    shutil.rmtree(copy / "dist", ignore_errors=True)
    (copy / "dist").mkdir()
    for name in names:
        (copy / "dist" / name).touch()
    return copy / "dist"


def test_a_whole_release_gets_its_checksums(dist: Path) -> None:
    count = len(list(dist.iterdir()))
    assert run("python3 ../packaging/complete.py && sha256sum --check SHA256SUMS", dist).count("OK") == count


@pytest.mark.parametrize(
    "pattern", ["*win_amd64.whl", "*cp314t*", "zkcoord-darwin-x64-*", "zkcoord-[0-9]*.tgz"]
)
def test_a_release_without_one_of_its_packages_is_refused(dist: Path, pattern: str) -> None:
    next(dist.glob(pattern)).unlink()
    status, output = attempt("python3 ../packaging/complete.py", dist)
    assert (status, output.count("dist/ lacks")) == (1, 1), output


def test_a_release_with_a_file_of_another_version_is_refused(dist: Path) -> None:
    (dist / "zkcoord-0.0.1.tgz").touch()
    refusal = "dist/zkcoord-0.0.1.tgz does not belong to this release\n"
    assert attempt("python3 ../packaging/complete.py", dist) == (1, refusal)


PUBLISH_JOB = (ROOT / ".github/workflows/release.yml").read_text().partition("\n  publish:\n")[2]


def test_only_a_pushed_tag_publishes() -> None:
    assert "    if: github.event_name == 'push' && github.ref_type == 'tag'" in PUBLISH_JOB.splitlines()


def test_the_wait_for_npm_outlasts_neither_the_job_nor_the_token_for_the_crates() -> None:
    assert re.findall(r"run: packaging/publish.sh (\w+)", PUBLISH_JOB) == ["addons", "crates", "npm"]
    [wait] = re.findall(r"NPM_WAIT_MINUTES:-(\d+)", (ROOT / "packaging/publish.sh").read_text())
    [timeout] = re.findall(r"timeout-minutes: (\d+)", PUBLISH_JOB)
    assert int(wait) < int(timeout)


# An upload stays in `scanning` until a `sleep` serves it, one at a time and the oldest first.
SCANNING_NPM = r"""#!/bin/bash
case ${0##*/}-$1 in
sleep-*) head -n 1 "$REGISTRY"/scanning | tee -a "$REGISTRY"/served | grep -q . && sed -i 1d "$REGISTRY"/scanning ;;
npm-view) grep -Fx "$(tr /@ - <<<"${2#@}")" "$REGISTRY"/served ;;
npm-publish)
    name=$(basename "${4:-$PWD}" .tgz)
    ! grep -qFx "$name" "$REGISTRY"/scanning || REFUSAL="Cannot publish over previously staged version"
    [ -z "$REFUSAL" ] || { echo "npm error 409 Conflict - $REFUSAL" >&2 && exit 1; }
    cp "$REGISTRY"/served "$REGISTRY/served-before-$name"
    echo "$name" >>"$REGISTRY"/scanning
    ;;
esac
"""
ADDONS = [f"zkcoord-{target['name']}-{VERSION}" for target in TARGETS]


@pytest.fixture
def scanning(tmp_path: Path) -> dict[str, str]:
    """An environment whose npm is a stand-in that scans each upload. Its state is in `tmp_path`."""
    for program in "npm", "sleep":
        (tmp_path / program).write_text(SCANNING_NPM)
        (tmp_path / program).chmod(0o755)
    for state in "scanning", "served":
        (tmp_path / state).touch()
    path = f"{tmp_path}:{os.environ['PATH']}"
    assert shutil.which("npm", path=path) == str(tmp_path / "npm")
    return os.environ | {"REGISTRY": str(tmp_path), "PATH": path}


def test_the_package_is_uploaded_once_all_addons_are_served(scanning: dict[str, str], tmp_path: Path) -> None:
    run("packaging/publish.sh addons && packaging/publish.sh npm", ROOT, scanning)
    assert (tmp_path / f"served-before-zkcoord-{VERSION}").read_text().split() == ADDONS
    assert (tmp_path / "served").read_text().split() == [*ADDONS, f"zkcoord-{VERSION}"]


def test_a_scan_that_does_not_end_holds_the_package_back(scanning: dict[str, str], tmp_path: Path) -> None:
    run("packaging/publish.sh addons", ROOT, scanning)
    status, output = attempt("NPM_WAIT_MINUTES=0 packaging/publish.sh npm", ROOT, scanning)
    assert (status, f"does not serve @zkcoord/{TARGETS[0]['name']}@" in output) == (1, True), output
    assert (tmp_path / "scanning").read_text().split() == ADDONS


@pytest.mark.parametrize("command", ["addons", "reserve-npm"])
def test_an_upload_can_be_repeated_during_its_scan(scanning: dict[str, str], command: str) -> None:
    run(f"packaging/publish.sh {command}", ROOT, scanning)
    assert "still scanning" in run(f"packaging/publish.sh {command}", ROOT, scanning)


@pytest.mark.parametrize("command", ["addons", "reserve-npm"])
def test_another_conflict_stops_the_uploads(scanning: dict[str, str], command: str) -> None:
    refused = attempt(f"REFUSAL='Failed to save packument' packaging/publish.sh {command}", ROOT, scanning)
    assert refused == (1, "npm error 409 Conflict - Failed to save packument\n")
