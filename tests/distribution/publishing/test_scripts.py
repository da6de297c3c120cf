"""The scripts of a release that need neither a build nor a registry. .ci/suites/house.sh runs these tests."""

import json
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
