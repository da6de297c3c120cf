"""Prints how many tests of a JUnit report passed and failed, and notes their times for .ci/test.sh.

python3 .ci/tools/junit.py REPORT
"""

import os
import sys
from xml.etree import ElementTree


def main(report: str) -> None:
    """Reads the report. One that is missing counts as a failure."""
    if not os.path.exists(report):
        print(0, 1)
        return
    ran = [case for case in ElementTree.parse(report).iter("testcase") if case.find("skipped") is None]
    failed = sum(case.find("failure") is not None or case.find("error") is not None for case in ran)
    with open(os.environ.get("ZKCOORD_TIMES", os.devnull), "a") as times:
        times.writelines(f"{case.get('time')} {case.get('classname')} {case.get('name')}\n" for case in ran)
    print(len(ran) - failed, failed)


if __name__ == "__main__":
    main(sys.argv[1])
