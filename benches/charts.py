"""Draws the charts and fills in the tables of docs/performance.md and the READMEs, from benches/results/.

python3 benches/charts.py            after `make bench`, which calls it
python3 benches/charts.py --check    changes nothing, and fails if a chart or a table differs from the results
"""

import json
import re
import sys
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import rate_chart
import svg

ROOT = Path(__file__).resolve().parent.parent
PAGES = [ROOT / name for name in ("docs/performance.md", "benches/README.md", "README.md", "README.zh-CN.md")]
IMAGES = ROOT / "docs/images"
# The rates that a server grants to a client without any recipe, see benches/README.md.
LIMITS = (
    "minimal",
    "minimal, drop",
    "minimal, threads",
    "minimal, names",
    "minimal, tasks",
    "minimal, record",
    "pipelined",
    "serial write",
)
# The workloads in which many threads of one process, or of several, want the same thing.
SHARED = ("lock-8", "lock-32", "lock-4x4", "semaphore-16", "add-16", "add-4x4")
PEER_VARIANTS = (", local lock", ", backoff")
C, PYTHON = "zkcoord, C", "zkcoord, Python"
# The columns of the main table. Each peer follows the language that it is compared with.
COLUMNS = ("zkcoord", C, "Curator", "crate", "minimal", PYTHON, "kazoo")
# The pairs and the rows of the main table that the README and the main chart show, with the rows' titles in Chinese.
HEADLINE_PAIRS = ((C, "Curator"), (PYTHON, "kazoo"))
HEADLINE = {
    "lock-1": "单线程获取并释放一把空闲的锁",
    "lock-8": "8 个线程争用一把锁",
    "add-16": "16 个线程累加同一个计数器",
    "add-4x4": "4 个进程各用 4 个线程累加同一个计数器",
}
# In pixels: the width of a chart, the height of a bar with its distance to the next, the space below a panel, and the
# average width of a letter in a wide font.
WIDTH, ROW, GAP, LETTER = 880, 20, 18, 7.5

Result = dict[str, Any]


@dataclass
class Bar:
    """One line of a panel. A thin line leads on from the end of the bar to ``reach``."""

    label: str
    length: float
    number: str
    kind: str
    reach: float = 0


Panel = tuple[str, list[Bar]]


def draw(panels: list[Panel], columns: int, same_scale: bool = False) -> str:
    """Returns a chart of panels with horizontal bars, side by side and below each other. Empty panels are left out."""
    panels = [panel for panel in panels if panel[1]]
    every = [bar for _, bars in panels for bar in bars]
    width = WIDTH / columns
    left = LETTER * max(len(bar.label) for bar in every) + 10
    room = width - left - LETTER * max(len(bar.number) for bar in every) - 10
    parts, top = [], 0
    for first in range(0, len(panels), columns):
        row = panels[first : first + columns]
        for column, (title, bars) in enumerate(row):
            x = column * width + left
            scale = room / max(max(bar.length, bar.reach) for bar in (every if same_scale else bars))
            parts.append(svg.text(column * width + 4, top + 18, title, kind="title"))
            for number, bar in enumerate(bars):
                y = top + 28 + number * ROW
                end = x + max(bar.length, bar.reach) * scale
                parts.append(svg.text(x - 6, y + 12, bar.label, "end"))
                parts.append(svg.bar(x, y, max(bar.length * scale, 1), ROW - 6, bar.kind))
                if bar.reach > bar.length:
                    parts.append(svg.line(x + bar.length * scale, y + 7, end, y + 7))
                parts.append(svg.text(end + 6, y + 12, bar.number))
        top += 28 + max(len(bars) for _, bars in row) * ROW + GAP
    return svg.document(WIDTH, top, parts)


def kind(label: str) -> str:
    """Returns the style of a contestant's bar."""
    if label in LIMITS:
        return "limit"
    return "bar" if label.startswith("zkcoord") else "other"


def measured(workload: Result) -> list[Result]:
    """Returns the rows of a workload that have figures."""
    return [row for row in workload["rows"] if "failure" not in row]


def rate(row: Result) -> Bar:
    """Returns a bar for the operations per second."""
    return Bar(row["label"], row["ops_per_s"], f"{row['ops_per_s']:,.0f}/s", kind(row["label"]))


def latency(row: Result) -> Bar:
    """Returns a bar for the median duration of an operation, which reaches to the 99th percentile."""
    p50, p99 = (f"{row[key]:,.0f}" if row[key] >= 100 else f"{row[key]:.3g}" for key in ("p50_ms", "p99_ms"))
    return Bar(row["label"], row["p50_ms"], f"{p50} / {p99}", kind(row["label"]), row["p99_ms"])


def round_trips(row: Result, milliseconds: float) -> Bar:
    """Returns a bar for the time of an operation as a multiple of the round trip of the network."""
    trips = 1000 / row["ops_per_s"] / milliseconds
    return Bar(row["label"], trips, f"{trips:.2f}", kind(row["label"]))


def share(row: Result) -> Bar:
    """Returns a bar for the operations of the slowest thread as a share of those of the fastest one."""
    number = f"{row['fewest']:,.0f} / {row['most']:,.0f}"
    return Bar(row["label"], row["fewest"] / row["most"], number, kind(row["label"]))


def growth(part: Result) -> list[Panel]:
    """Returns a panel for the time, and one for the requests, of an operation while a number grows."""
    kinds: dict[str, list[Result]] = {}
    for workload in part["workloads"]:
        kinds.setdefault(workload["name"].rpartition("-")[0], []).append(workload)
    panels = []
    for workloads in kinds.values():
        rows = [(workload["title"].split()[0], row) for workload in workloads for row in measured(workload)]
        times = [(number, 1000 / row["ops_per_s"]) for number, row in rows]
        requests = [(number, row["requests_per_op"]) for number, row in rows]
        title = workloads[-1]["title"].partition(" ")[2]
        for unit, figures in (("ms", times), ("requests", requests)):
            bars = [Bar(number, figure, f"{figure:.3g} {unit}", "bar") for number, figure in figures]
            panels.append((title.capitalize(), bars))
    return panels


def charts(parts: dict[str, Result]) -> dict[str, str]:
    """Returns the charts by the names of their files."""
    near = [workload for name in ("locks", "counters") for workload in parts[name]["workloads"]]
    far = [parts[name] for name in ("0.5ms", "2ms", "10ms")]
    waiters = [replace(rate(by_label(w)["zkcoord"]), label=w["title"]) for w in parts["waiters"]["workloads"]]
    return {
        "throughput.svg": draw(
            [
                (w["title"], [rate(by_label(w)[label]) for pair in HEADLINE_PAIRS for label in pair])
                for w in near
                if w["name"] in HEADLINE
            ],
            2,
        ),
        "latency.svg": draw([(w["title"], [latency(row) for row in without_variants(w)]) for w in near], 2),
        "round-trips.svg": draw(
            [
                (
                    f"{part['round_trip_ms']:g} ms: {part['workloads'][number]['title']}",
                    [round_trips(row, part["round_trip_ms"]) for row in measured(part["workloads"][number])],
                )
                for number in range(3)
                for part in far
            ],
            3,
            same_scale=True,
        ),
        "fairness.svg": draw(
            [
                (w["title"], [share(row) for row in without_variants(w) if row["label"] not in LIMITS])
                for w in near
                if w["name"] in SHARED
            ],
            2,
            same_scale=True,
        ),
        "scale.svg": draw(growth(parts["scale"]), 2),
        "rate-limits.svg": rate_chart.draw(parts["permits"]),
        "waiters.svg": draw([("zkcoord", waiters)], 1),
    }


def table(head: list[str], rows: list[list[str]]) -> str:
    """Returns a table in Markdown."""
    return "\n".join(f"| {' | '.join(cells)} |" for cells in [head, ["---"] * len(head), *rows])


def by_label(workload: Result) -> dict[str, Result]:
    """Returns the rows of a workload that have figures, by their contestants. A peer gets its fastest variant."""
    rows = {row["label"]: row for row in measured(workload)}
    for label in [label for label in rows if label.endswith(PEER_VARIANTS)]:
        peer = label.partition(",")[0]
        rows[peer] = max(rows[peer], rows.pop(label), key=lambda row: row["ops_per_s"]) | {"label": peer}
    return rows


def without_variants(workload: Result) -> list[Result]:
    """Leaves out the peers' variants, whose local lock lets threads overtake each other."""
    return [row for row in measured(workload) if not row["label"].endswith(PEER_VARIANTS)]


def heading(label: str) -> str:
    """Returns the heading of a contestant's column. For zkcoord that is the language."""
    return "Rust" if label == "zkcoord" else label.removeprefix("zkcoord, ")


def peers(parts: list[Result], labels: tuple[str, ...]) -> str:
    """Returns a table of the rates and requests of these contestants, with a line for each option of zkcoord."""

    def cell(row: Result | None) -> str:
        if not row:
            return ""
        # Only requests to ZooKeeper are counted, and those of zkcoord only once.
        has_requests = row["label"] not in (C, PYTHON, "Redis, limits")
        return f"{row['ops_per_s']:,.0f}" + (f" ({row['requests_per_op']:.2f})" if has_requests else "")

    lines = []
    for workload in (w for part in parts for w in part["workloads"]):
        rows = by_label(workload)
        for label in (label for label in rows if label.startswith("zkcoord") and label not in (C, PYTHON)):
            option = label.partition(", ")[2]
            title = workload["title"] + ("" if option in workload["title"] else f", with {option}")
            others = [cell(None if option else rows.get(peer)) for peer in labels[1:]]
            lines.append([title, cell(rows[label]), *others])
    return table(["workload", *map(heading, labels)], lines)


def factor(ratio: float, translated: bool) -> str:
    """Returns a ratio as a factor. A difference of a tenth is noise, and gets no number."""
    if abs(ratio - 1) <= 0.1:
        return "持平" if translated else "about the same"
    return f"{ratio:.{1 if ratio < 10 else 0}f}\N{MULTIPLICATION SIGN}"


def headline(parts: list[Result], translated: bool) -> str:
    """Returns a table of zkcoord's rates divided by those of its peers, for some rows of the main table."""
    lines = []
    for workload in (w for part in parts for w in part["workloads"] if w["name"] in HEADLINE):
        rows = by_label(workload)
        ratios = (rows[ours]["ops_per_s"] / rows[peer]["ops_per_s"] for ours, peer in HEADLINE_PAIRS)
        title = HEADLINE[workload["name"]] if translated else workload["title"]
        lines.append([title, *(factor(ratio, translated) for ratio in ratios)])
    pairs = (f"{ours} / {peer}" for ours, peer in HEADLINE_PAIRS)
    return table(["吞吐量" if translated else "throughput", *pairs], lines)


def wait_and_writes(cost: Result | None) -> str:
    """Returns the round trips of a call, with its quorum writes in parentheses."""
    return "" if cost is None else f"{cost['round_trips']:.1f} ({cost['writes']:.1f})"


def fleet(part: Result, hot: Result) -> str:
    """Returns a table of the cost of a call for each kind of key, and on a hot counter."""
    labels = ("zkcoord", "Curator", "kazoo")
    lines = []
    for workload in part["workloads"]:
        rows = by_label(workload)
        for keys in ("shared", "returning", "mixed", "new"):
            # The server keeps the directories of locks, so their keys cost the same after any pause.
            if keys == "returning" and workload["name"] in ("one-lock", "one-semaphore"):
                continue
            costs = (wait_and_writes(rows.get(label, {}).get(keys)) for label in labels)
            lines.append([workload["title"], keys, *costs])
    for workload in hot["workloads"]:
        rows = by_label(workload)
        lines.append(["add", f"hot, {workload['title']}", wait_and_writes(rows["zkcoord"]), "", ""])
    return table(["call", "keys", *map(heading, labels)], lines)


def processes(part: Result) -> str:
    """Returns a table of the rates of many processes, with the quorum writes of an operation in parentheses."""
    labels = ("zkcoord", PYTHON, "zkcoord, Node", "Curator", "kazoo")
    lines = []
    for workload in part["workloads"]:
        rows = (by_label(workload).get(label) for label in labels)
        cells = (f"{row['ops_per_s']:,.0f} ({row['writes']:.1f})" if row else "" for row in rows)
        bound = f"{workload['bound']:,.0f}" if workload["bound"] else ""
        lines.append([workload["title"], str(workload["processes"]), *cells, bound])
    return table(["workload", "processes", *map(heading, labels), "bound"], lines)


def rates(part: Result, labels: tuple[str, ...], decimals: int = 0) -> str:
    """Returns a table of the rates of these contestants."""
    lines = []
    for workload in part["workloads"]:
        rows = by_label(workload)
        cells = (f"{rows[label]['ops_per_s']:,.{decimals}f}" if label in rows else "" for label in labels)
        lines.append([workload["title"], *cells])
    return table(["workload", *map(heading, labels)], lines)


def relative(part: Result, shown_elsewhere: tuple[str, ...]) -> str:
    """Returns a table of the rates divided by that of zkcoord in Rust, without those that other tables show."""
    workloads = {workload["title"]: by_label(workload) for workload in part["workloads"]}
    every = dict.fromkeys(label for rows in workloads.values() for label in rows)
    labels = [label for label in every if label not in ("zkcoord", *shown_elsewhere)]
    lines = []
    for title, rows in workloads.items():
        ours = rows["zkcoord"]["ops_per_s"]
        ratios = (f"{rows[label]['ops_per_s'] / ours:.2f}" if label in rows else "" for label in labels)
        lines.append([title, *ratios])
    return table([f"workload (packages: `{part['packages']}`)", *map(heading, labels)], lines)


def memory(part: Result) -> str:
    """Returns a table of the bytes that each object takes."""
    labels = ("allocated", "resident")
    lines = [
        [workload["title"], *(f"{by_label(workload)[label]['bytes']:,.0f}" for label in labels)]
        for workload in part["workloads"]
    ]
    return table(["object", *labels], lines)


def counts(part: Result) -> str:
    """Returns a table of the instructions and allocations of an operation."""
    lines = [
        [workload["title"], f"{row['instructions']:,.0f}", f"{row['allocations']:.1f}"]
        for workload in part["workloads"]
        for row in workload["rows"]
    ]
    return table(["workload", "instructions", "allocations"], lines)


def origins(parts: dict[str, Result]) -> str:
    """Returns the measured commits, their machines and the software."""
    runs: dict[str, list[str]] = {}
    for name, part in parts.items():
        runs.setdefault(f"Commit {part['commit']} on {part['machine']}", []).append(name)
    versions = dict.fromkeys(one for part in parts.values() for one in part["versions"].split(", "))
    stolen = max(part.get("stolen", 0) for part in parts.values())
    lines = [f"{run}: {', '.join(names)}" if len(runs) > 1 else run for run, names in runs.items()]
    lines += [f"At most {stolen:.0%} steal time", f"Software: {', '.join(versions)}"]
    return "\n".join(f"- {line}" for line in lines)


def page(text: str, parts: dict[str, Result]) -> str:
    """Returns the page with its tables filled in, each between a line `<!-- NAME -->` and `<!-- end -->`."""
    compared = [parts["locks"], parts["counters"]]
    service = ("zkcoord", C, "Curator", "minimal", "zkcoord, Node", "zkcoord, asyncio", PYTHON, "kazoo")
    paths = ("zkcoord", "Curator", "minimal, record", "minimal", PYTHON, "kazoo", "Redis, limits")
    tables = {
        "origins": origins(parts),
        "peers": peers(compared, COLUMNS),
        "headline": headline(compared, translated=False),
        "headline-zh": headline(compared, translated=True),
        "paths": peers([parts["paths"]], paths),
        "fleet": fleet(parts["fleet"], parts["hot"]),
        "processes": processes(parts["processes"]),
        "three-nodes": rates(parts["three-nodes"], ("zkcoord", "Curator", "crate", PYTHON, "kazoo")),
        "wide": rates(parts["wide"], ("zkcoord", "Curator", PYTHON, "kazoo"), decimals=1),
        "service": rates(parts["service"], service),
        "languages": relative(parts["languages"], (C, PYTHON)),
        "others": relative(parts["others"], (PYTHON, "zkcoord, Node")),
        "counts": counts(parts["counts"]),
        "memory": memory(parts["memory"]),
    }
    found = re.compile(r"<!-- (\S+) -->\n.*?<!-- end -->", re.DOTALL)
    return found.sub(lambda match: f"<!-- {match[1]} -->\n{tables[match[1]]}\n<!-- end -->", text)


def main() -> int:
    """Writes the files, or compares them with the results."""
    parts = {
        file.stem: json.loads(file.read_text()) for file in sorted((ROOT / "benches/results").glob("*.json"))
    }
    files = {IMAGES / name: text for name, text in charts(parts).items()}
    files |= {file: page(file.read_text(), parts) for file in PAGES}
    if "--check" not in sys.argv:
        for file, text in files.items():
            file.write_text(text)
        return 0
    stale = [file for file, text in files.items() if not file.exists() or file.read_text() != text]
    for file in stale:
        print(f"{file.relative_to(ROOT)} does not show benches/results/: run python3 benches/charts.py")
    return min(len(stale), 1)


if __name__ == "__main__":
    sys.exit(main())
