"""Checks that dist/ has the packages of all targets and nothing else, and writes their checksums.

python3 packaging/complete.py

No registry takes an upload back, so the release workflow runs this before the first one.
"""

import hashlib
import json
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CHECKSUMS = "SHA256SUMS"


def expected() -> dict[str, str]:
    """Returns a description of each file of a release, and a pattern for its name."""
    version = json.loads((ROOT / "bindings-node/package.json").read_text())["version"]
    crates = (ROOT / "packaging/crates.txt").read_text().split()
    names = [f"zkcoord-{version}.tar.gz", f"zkcoord-{version}.tgz"]
    names += [f"{crate}-{version}.crate" for crate in crates]
    wheels = {}
    for target in json.loads((ROOT / "packaging/targets.json").read_text()):
        names.append(f"zkcoord-{target['name']}-{version}.tgz")
        if "runner" not in target:
            names.append(f"libzkcoord-{version}-{target['name']}.tar.gz")
        # A wheel can have several names for its platform.
        platforms = rf"(\w+\.)*{target['wheel']}(\.\w+)*"
        abis = ["abi3"]
        if "free_threaded" in target:
            abis.append("cp" + target["free_threaded"].replace(".", ""))
        for abi in abis:
            wheels[f"the {abi} wheel for {target['wheel']}"] = (
                rf"zkcoord-{re.escape(version)}-cp\d+-{abi}-{platforms}\.whl"
            )
    return {name: re.escape(name) for name in names} | wheels


def main() -> None:
    """Checks the folder, and writes the checksums."""
    dist = ROOT / "dist"
    files = sorted(file.name for file in dist.glob("*") if file.name != CHECKSUMS)
    found = {
        what: next((name for name in files if re.fullmatch(pattern, name)), None)
        for what, pattern in expected().items()
    }
    faults = [f"dist/ lacks {what}" for what, name in found.items() if not name]
    faults += [f"dist/{name} does not belong to this release" for name in files if name not in found.values()]
    if faults:
        sys.exit("\n".join(faults))
    lines = [f"{hashlib.sha256((dist / name).read_bytes()).hexdigest()}  {name}\n" for name in files]
    (dist / CHECKSUMS).write_text("".join(lines))


if __name__ == "__main__":
    main()
