"""Reads the Markdown files of the repository, for the scripts that check them and make the site."""

import functools
import subprocess
from pathlib import Path
from typing import NamedTuple

from markdown_it import MarkdownIt

ROOT = Path(__file__).resolve().parents[2]
README, INDEX = "README.md", "docs/README.md"
# The documents that exist in Chinese too, and their translations.
TRANSLATIONS = {
    name: name.replace(".md", ".zh-CN.md") for name in (README, "docs/tutorial.md", "docs/how-it-works.md")
}


class Piece(NamedTuple):
    """A piece of a document, and its first line. Only code blocks have a language, which may be empty."""

    line: int
    text: str
    language: str | None = None


class Document:
    """The pieces of a Markdown file, as GitHub reads it. The links include images and references."""

    def __init__(self, text: str) -> None:
        self.headings: list[Piece] = []
        self.prose: list[Piece] = []
        self.links: list[Piece] = []
        self.inline_code: list[Piece] = []
        self.blocks: list[Piece] = []
        tokens = MarkdownIt().enable("table").parse(text)
        for index, token in enumerate(tokens):
            line = token.map[0] + 1 if token.map else 0
            if token.type in ("fence", "code_block"):
                language = token.info.split(",")[0]  # as in `rust,no_run`
                self.blocks.append(Piece(line + (token.type == "fence"), token.content, language))
            elif token.children and tokens[index - 1].type == "heading_open":
                self.headings.append(Piece(line, "".join(child.content for child in token.children)))
            for child in token.children or ():
                line += child.type in ("softbreak", "hardbreak")
                if child.type == "text":
                    self.prose.append(Piece(line, child.content))
                elif child.type == "code_inline":
                    self.inline_code.append(Piece(line, child.content))
                elif target := child.attrGet("href") or child.attrGet("src"):
                    self.links.append(Piece(line, str(target)))
        self.block_lines = [line for block in self.blocks for line in lines(block)]


def lines(block: Piece) -> list[Piece]:
    """Returns each line of a code block, without its end."""
    return [Piece(*numbered, block.language) for numbered in enumerate(block.text.splitlines(), block.line)]


@functools.cache
def read(name: str | Path) -> Document:
    """Parses a file, whose path may be relative to the root."""
    return Document((ROOT / name).read_text())


def tracked() -> list[str]:
    """Returns the files of the work tree that git does not ignore, relative to the root."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"]
    output = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout
    return [name for name in output.split("\0") if name and (ROOT / name).exists()]
