"""Prints how many tests of a JUnit report passed and failed, and notes times and skips for .ci/test.sh.

python3 .ci/tools/junit.py REPORT
"""

import os
import re
import sys
from xml.etree import ElementTree


def skip_reason(case: ElementTree.Element) -> str | None:
    """Returns why a test was skipped. Rust's harness cannot skip at run time, so those tests print a line."""
    if (skipped := case.find("skipped")) is not None:
        return skipped.get("message", "")
    printed = re.search(r"^skipped: (.*)", case.findtext("system-err", ""), re.MULTILINE)
    return printed[1] if printed else None


def main(report: str) -> None:
    """Reads the report. One that is missing counts as a failure."""
    if not os.path.exists(report):
        print(0, 1)
        return
    passed = failed = 0
    with open(os.environ.get("ZKCOORD_TEST_TIMES", os.devnull), "a") as times:
        for case in ElementTree.parse(report).iter("testcase"):
            name = f"{case.get('classname')} {case.get('name')}"
            print(case.get("time"), name, file=times)
            if case.find("failure") is not None or case.find("error") is not None:
                failed += 1
            elif (reason := skip_reason(case)) is not None:
                print(f"skipped: {name}: {reason}", file=sys.stderr)
            else:
                # A program of tests/c is one case for CTest, and counts its own tests.
                own = re.search(r"^(\d+) passed, 0 failed$", case.findtext("system-out", ""), re.MULTILINE)
                passed += int(own[1]) if own else 1
    print(passed, failed)


if __name__ == "__main__":
    main(sys.argv[1])
