"""Makes the source of the site from the documents as they are, and checks the finished site.

    python3 .ci/docs/site.py make SOURCE     writes the pages and their SUMMARY.md for mdBook
    python3 .ci/docs/site.py finish BOOK     adds llms.txt and the pages as Markdown, and fails if a link is dead

The site has the folders of the repository, so that links between documents stay as they are. Its pages are README.md,
every document that can be reached from there, and the sources to which these refer. docs/README.md gives their order.
"""

import os
import re
import shutil
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from documents import INDEX, README, ROOT, TRANSLATIONS, read

API, PARITY = "api/index.md", "api/parity.md"
API_PAGE = """# API references

- [Rust](rust/zkcoord/index.html)
- Python: [threads](python/zkcoord.html), [asyncio](python/zkcoord/aio.html),
  [servers for tests](python/zkcoord/testing.html)
- [Node](node/index.html)
- [C](c/zkcoord_8h.html)
- [C++](c/namespacezkcoord.html)
- [Members that differ between the languages](parity.md)
"""
# Pages that the index does not list are folded into the first group whose pattern matches: its part, title and pattern.
GROUPS = (
    ("Examples", "A web service", r"examples/tutorial/.*"),
    ("Examples", "Python examples", r"examples/.*\.py"),
    ("Examples", "Node examples", r"examples/.*\.m[jt]s"),
    ("Examples", "Rust examples", r"examples/.*\.rs"),
    ("Examples", "C and C++ examples", r"examples/.*\.(c|cpp|go)"),
    ("Project", "About the project", r"[A-Z]+(\.md)?"),
    ("Project", "Tests and benchmarks", r"(benches|tests|core/tests)/.*\.md"),
    ("Project", "Packages", r".*\.md"),
    ("Project", "Source files", r".*"),
)
# The languages of code blocks, by the ends of file names.
LANGUAGES = {
    ".h": "c",
    ".hpp": "cpp",
    ".mjs": "js",
    ".mts": "ts",
    ".py": "python",
    ".rs": "rust",
    ".sh": "sh",
}
IMAGES = (".svg", ".png")
# `[text](target)`, and a definition `[name]: target`. The parser does not say where in a line a link stands.
LINK = re.compile(r"\]\(([^)\s]+)\)|^\[[\w-]+\]: (\S+)")


def page_of(path: str) -> str:
    """Returns the page on which the site shows a file or a folder. A README is the index of its folder."""
    if (ROOT / path).is_dir():
        return f"{path}/index.md"
    page = path if path.endswith((".md", *IMAGES)) else f"{path}.md"
    return re.sub(r"\bREADME\.md$", "index.md", page)


def resolve(page: str, target: str) -> str | None:
    """Returns the path in the repository to which a link leads, or ``None`` if it leads elsewhere."""
    link = urlsplit(target)
    if link.scheme or not link.path:
        return None
    return os.path.normpath(os.path.join(os.path.dirname(page), link.path))


def text_of(path: str) -> str:
    """Returns a page of the site, whose links lead to other pages of the site."""
    file = ROOT / path
    if file.is_dir():
        names = sorted(one.name for one in file.iterdir() if one.is_file())
        return "\n".join([f"# {path}/", "", *(f"- [{name}]({page_of(name)})" for name in names)]) + "\n"
    if not path.endswith(".md"):
        return f"# {path}\n\n~~~~{LANGUAGES.get(file.suffix, file.suffix[1:])}\n{file.read_text()}~~~~\n"

    def lead_to_page(link: re.Match[str]) -> str:
        target = link[1] or link[2]
        leads_to = resolve(path, target)
        if leads_to is None:
            return link[0]
        page = os.path.relpath(page_of(leads_to), os.path.dirname(path))
        return link[0].replace(target, target.replace(urlsplit(target).path, page))

    in_blocks = {piece.line for piece in read(path).block_lines}
    text = file.read_text().splitlines()
    return "".join(
        (line if number in in_blocks else LINK.sub(lead_to_page, line)) + "\n"
        for number, line in enumerate(text, 1)
    )


def reachable() -> list[str]:
    """Returns the files and folders that can be reached by links from the README, nearest first."""
    found = [README]
    for path in found:
        if (ROOT / path).is_dir():
            linked = [f"{path}/{one.name}" for one in sorted((ROOT / path).iterdir()) if one.is_file()]
        elif path.endswith(".md"):
            linked = [leads_to for link in read(path).links if (leads_to := resolve(path, link.text))]
        else:
            continue
        found += [one for one in dict.fromkeys(linked) if one not in found]
    return found


def title(path: str) -> str:
    """Returns the heading of a document, or the path of another file."""
    return read(path).headings[0].text if path.endswith(".md") else path.removeprefix("examples/")


def chapters(pages: list[str]) -> dict[str, dict[str, list[str]]]:
    """Returns the pages of each part of the site by their group, which is empty for those that the index lists."""
    parts: dict[str, dict[str, list[str]]] = {}
    at_the_top = (README, INDEX, *TRANSLATIONS.values())
    left = [path for path in pages if path not in at_the_top and not path.endswith(IMAGES)]
    index = read(INDEX)
    for number, target, _ in index.links:
        above = [heading.text for heading in index.headings[1:] if heading.line <= number]
        path = resolve(INDEX, target)
        if above and path in left and path.endswith(".md"):
            parts.setdefault(above[-1], {}).setdefault("", []).append(path)
            left.remove(path)
    for part, group, pattern in GROUPS:
        members = sorted(path for path in left if re.fullmatch(pattern, path))
        parts.setdefault(part, {})[group] = members
        left = [path for path in left if path not in members]
    return parts


def items(paths: list[str]) -> list[str]:
    """Returns a Markdown list of links, for a page at the root of the site."""
    return [f"- [{title(path)}]({page_of(path)})" for path in paths]


def make(source: Path) -> None:
    """Writes all pages and the summary."""
    shutil.rmtree(source, ignore_errors=True)
    pages = reachable()
    for path in pages:
        page = source / page_of(path)
        page.parent.mkdir(parents=True, exist_ok=True)
        if path.endswith(IMAGES):
            shutil.copy(ROOT / path, page)
        else:
            page.write_text(text_of(path))
    (source / API).parent.mkdir()
    (source / API).write_text(API_PAGE)
    (source / PARITY).write_bytes(subprocess.check_output([sys.executable, ROOT / ".ci/api/parity.py"]))
    summary = [
        "# Summary",
        "",
        f"[zkcoord]({page_of(README)})",
        *(f"[{title(path)}]({path})" for path in TRANSLATIONS.values()),
        f"[All pages]({page_of(INDEX)})",
        "",
        f"- [API references]({API})",
        f"  - [Members that differ]({PARITY})",
    ]
    for part, groups in chapters(pages).items():
        summary += ["", f"# {part}", "", *items(groups.pop("", []))]
        for group, paths in groups.items():
            contents = re.sub(r"\W+", "-", group.lower()) + ".md"
            (source / contents).write_text("\n".join([f"# {group}", "", *items(paths)]) + "\n")
            summary += [f"- [{group}]({contents})", *(f"  {item}" for item in items(paths))]
    (source / "SUMMARY.md").write_text("\n".join(summary) + "\n")


class Page(HTMLParser):
    """The anchors and the links of an HTML page."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Collects the anchor or the link of a tag."""
        for name, value in attrs:
            if name == "id" and value:
                self.anchors.add(value)
            elif value and (tag, name) in (
                ("a", "href"),
                ("img", "src"),
                ("script", "src"),
                ("link", "href"),
            ):
                self.links.add(value)


def dead_links(book: Path) -> list[str]:
    """Returns a message for each link of the book's pages that leads nowhere.

    The pages of the API references are targets only.
    """
    files = [file for file in book.rglob("*.html") if file.name not in ("404.html", "toc.html")]
    own = [file for file in files if file.relative_to(book).parts[0] != "api" or file.parent == book / "api"]
    pages = {file: Page(file) for file in own}
    found, count = [], 0
    for file, page in pages.items():
        for link in sorted(page.links):
            url = urlsplit(link)
            if url.scheme or url.netloc:
                continue
            count += 1
            leads_to = Path(os.path.normpath(file.parent / unquote(url.path))) if url.path else file
            if not leads_to.is_file():
                found.append(f"{file.relative_to(book)}: the link {link} leads to no file")
            elif url.fragment and leads_to in pages and unquote(url.fragment) not in pages[leads_to].anchors:
                found.append(f"{file.relative_to(book)}: the link {link} leads to no anchor")
    print(f"site: {len(pages)} pages, {count} links, {len(found)} of them dead")
    return found


def write_llms_txt(book: Path) -> None:
    """Writes llms.txt (https://llmstxt.org), and beside each HTML page its Markdown, to which that leads."""
    pages = reachable()
    lead = (ROOT / README).read_text().split("\n\n")[1].split(" [")[0].replace("\n", " ")
    text = ["# zkcoord", "", f"> {lead}", "", f"- [README]({page_of(README)})"]
    for part, groups in chapters(pages).items():
        text += ["", f"## {part}", "", *(item for paths in groups.values() for item in items(paths))]
    (book / "llms.txt").write_text("\n".join(text) + "\n")
    for path in pages:
        if not path.endswith(IMAGES):
            (book / page_of(path)).write_text(text_of(path))


def main(step: str, folder: Path) -> int:
    """Runs a step of .ci/suites/docs.sh, and returns the exit code."""
    if step == "make":
        make(folder)
        return 0
    write_llms_txt(folder)
    found = dead_links(folder)
    print(*found, sep="\n", end="\n" if found else "", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2])))
