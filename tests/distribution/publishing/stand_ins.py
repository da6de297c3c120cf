"""Stands in for cargo, maturin and gh, so that a rehearsal compiles nothing and reaches neither crates.io nor GitHub.

    python stand_ins.py PROGRAM ARGUMENT...

The folder $STAND_INS has the debug binaries, and a file for each crate and release that is "published". Only this
machine's packages get a binary. The others get the name of their target in its place.
"""

import base64
import hashlib
import json
import os
import re
import sys
import tomllib
import zipfile
from importlib.metadata import distribution
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TARGETS: list[dict[str, str]] = json.loads((ROOT / "packaging/targets.json").read_text())
VERSION: str = json.loads((ROOT / "package.json").read_text())["version"]
OWN = "x86_64-unknown-linux-gnu"
NEW_CRATES_AT_ONCE = 5


def option(arguments: list[str], name: str, default: str = "") -> str:
    return arguments[arguments.index(name) + 1] if name in arguments else default


def write_wheel(
    folder: Path, tag: str, module: bytes, version: str = VERSION, abi: str = "cp311-abi3"
) -> Path:
    """Packs the Python package of the checkout, with the metadata that maturin wrote for .build/venv."""
    sources, installed = ROOT / "bindings-python/python", distribution("zkcoord")
    info = f"zkcoord-{version}.dist-info"
    files = {str(file.relative_to(sources)): file.read_bytes() for file in sources.rglob("*.py")}
    metadata = re.sub(r"(?m)^Version: .*", f"Version: {version}", installed.read_text("METADATA") or "")
    files |= {
        "zkcoord/_zkcoord.abi3.so": module,
        f"{info}/METADATA": metadata.encode(),
        f"{info}/entry_points.txt": (installed.read_text("entry_points.txt") or "").encode(),
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: false\nTag: {abi}-{tag}\n".encode(),
    }
    record = ""
    for name, data in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
        record += f"{name},sha256={digest},{len(data)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    # As maturin names it.
    tag = re.sub(r"manylinux_2_17_(\w+)", r"\g<0>.manylinux2014_\1", tag)
    wheel = folder / f"zkcoord-{version}-{abi}-{tag}.whl"
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return wheel


def maturin(state: Path, arguments: list[str]) -> None:
    rust = option(arguments, "--target")
    tag = next(target["wheel"] for target in TARGETS if target["rust"] == rust)
    module = (state / "module.so").read_bytes() if rust == OWN else rust.encode()
    write_wheel(Path(option(arguments, "--out")), tag, module)


def publish_crate(state: Path, arguments: list[str]) -> None:
    name, version = option(arguments, "--package"), VERSION
    if not name:
        package = tomllib.loads(Path("Cargo.toml").read_text())["package"]
        name, version = package["name"], package["version"]
    if not any(state.glob(f"{name}@*")):
        # crates.io refuses more new crates than this within ten minutes.
        if len(list(state.glob("new-*"))) == NEW_CRATES_AT_ONCE:
            sys.exit("429 Too Many Requests")
        (state / f"new-{name}").touch()
    (state / f"{name}@{version}").touch(exist_ok=False)


def cargo(state: Path, arguments: list[str]) -> None:
    match arguments:
        case ["rustc", *_]:
            rust, library = option(arguments, "--target", OWN), state / "addon.so"
            if rust != OWN:
                library = state / ("addon.dll" if "windows" in rust else "addon.dylib")
                library.write_text(rust)
            message = {"reason": "compiler-artifact", "target": {"name": "zkcoord_node"}}
            print(json.dumps(message | {"filenames": [str(library)]}))
        case ["tree" | "metadata", *_]:
            print('{"packages": []}')
        case ["info", crate]:
            sys.exit(not any(state.glob(crate if "@" in crate else f"{crate}@*")))
        case ["publish", *_]:
            publish_crate(state, arguments)
        case _:
            sys.exit(f"no stand-in for cargo {arguments}")


def gh(state: Path, arguments: list[str]) -> None:
    release = state / "release"
    match arguments:
        case ["release", "view", *_]:
            print(json.dumps(release.read_text() == "draft") if release.exists() else sys.exit("not found"))
        case ["release", "delete", *_]:
            release.unlink()
        case ["release", "create", *rest]:
            release.touch(exist_ok=False)
            release.write_text("\n".join(rest))
        case _:
            sys.exit(f"no stand-in for gh {arguments}")


if __name__ == "__main__":
    {"cargo": cargo, "maturin": maturin, "gh": gh}[sys.argv[1]](Path(os.environ["STAND_INS"]), sys.argv[2:])
