"""Reads the public members of each language from the sources. Rests on the format that the formatters give them.

A member has a shared name, such as ``Mutex.try_acquire``. Brackets, as in ``Mutex(scheme)``, stand for an option that
is given when the object is made.
"""

import ast
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# The members of one language, by their shared names, each with its own name in that language.
Surface = dict[str, str]


def snake(name: str) -> str:
    """Returns ``try_acquire`` for ``tryAcquire``."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower()


def camel(name: str) -> str:
    """Returns ``RateLimiter`` for ``rate_limiter``."""
    return "".join(word.capitalize() for word in name.split("_"))


def blocks(text: str, begin: str, end: str) -> list[tuple[re.Match[str], str]]:
    """Returns the blocks whose first line matches ``begin`` and whose last line is ``end``, without these lines."""
    starts = re.finditer(begin, text, re.MULTILINE)
    return [(start, text[start.end() - 1 : text.index(end, start.end() - 1)]) for start in starts]


def without_comments(file: Path) -> str:
    """Returns the text of a file in C or C++ without its comments."""
    return re.sub(r"/\*.*?\*/", "", file.read_text(), flags=re.DOTALL)


def rust() -> Surface:
    """Reads the methods and fields of the types that the core exports."""
    exports = re.findall(r"^pub use [^;]+;", (ROOT / "core/src/lib.rs").read_text(), re.MULTILINE)
    public = set(re.findall(r"\b[A-Z]\w+\b", " ".join(exports)))
    found: Surface = {}
    for file in sorted((ROOT / "core/src").rglob("*.rs")):
        text = file.read_text()
        for start, body in blocks(text, r"^impl(?:<[^>]*>)? (\w+)(?:<[^>]*>)? \{\n", "\n}"):
            if start[1] in public:
                found |= _rust_methods(start[1], body, public)
        for start, body in blocks(text, r"^pub struct (\w+) \{\n", "\n}"):
            if start[1] in public:
                fields = re.findall(r"^ {4}pub (?:r#)?(\w+): ", body, re.MULTILINE)
                found |= {f"{start[1]}.{field}": f"{start[1]}::{field}" for field in fields}
    return found


def _rust_methods(name: str, body: str, public: set[str]) -> Surface:
    found: Surface = {}
    method = r"^ {4}pub (?:const |async )?fn (\w+)(?:<.*?>)?\(([^{]*)\{"
    for member, signature in re.findall(method, body, re.MULTILINE):
        own = f"{name}::{member}"
        given, _, returned = signature.partition("->")
        if name == "ClientBuilder" and member != "connect":
            found[f"Client({member})"] = own
        elif re.match(r"\s*(mut )?self,", given) and returned.strip() in (name, "Self"):
            found[f"{name}({member})"] = own
        else:
            found[f"{name}.{member}"] = own
        if name == "Client" and camel(member) in public:
            found |= {
                f"{camel(member)}({option})": f"{own}({option})" for option in re.findall(r"(\w+): ", given)
            }
    return found


def c() -> Surface:
    """Reads the functions of ``zkcoord.h``."""
    text = without_comments(ROOT / "include/zkcoord.h")
    functions = re.findall(r"^ZKCOORD_API\s[^(;]*?\bzkcoord_(\w+)\(([^;]*)\);", text, re.MULTILINE)
    objects = re.findall(r"^typedef struct zkcoord_(\w+)", text, re.MULTILINE)
    found: Surface = {}
    for name, signature in functions:
        if name.endswith(("_free", "_async", "options_new", "options_clone")):
            continue
        if option := re.match(r"(?:(\w+)_)?options_(?:set|add|subscribe)_(\w+)", name):
            found[f"{camel(option[1] or 'client')}({option[2]})"] = f"zkcoord_{name}"
            continue
        made = max((one for one in objects if name.startswith(f"{one}_")), key=len, default="")
        member = name.removeprefix(f"{made}_")
        if member not in ("new", "new_with_options"):
            # `try_acquire_for` is `try_acquire` with a timeout, and `retry_after_ms` names its unit.
            found.setdefault(
                f"{camel(made)}.{re.sub('_(for|ms|with_options)$', '', member)}",
                f"zkcoord_{name}",
            )
            continue
        found.setdefault(f"Client.{made}", f"zkcoord_{name}")
        for option in re.findall(r"(\w+)\s*(?:,|$)", signature):
            if option not in (
                "client",
                "counter",
                "election",
                "group",
                "value",
                "shards",
                "options",
                "out",
                "err",
            ):
                found.setdefault(
                    f"{camel(made)}({option.removesuffix('_ms')})",
                    option.removesuffix("_ms"),
                )
    return found


def cpp() -> Surface:
    """Reads the public members of the classes of ``zkcoord.hpp``, with those that they inherit."""
    classes: dict[str, tuple[list[str], dict[str, str]]] = {}
    for file in [
        ROOT / "include/zkcoord.hpp",
        *sorted((ROOT / "include/zkcoord").glob("*.hpp")),
    ]:
        begin = r"^(?:template <class Functions> )?(class|struct) (?:\[\[nodiscard\]\] )?(\w+)\s*(?::([^{;]*))?\{\n"
        for start, body in blocks(without_comments(file), begin, "\n};"):
            bases = re.findall(r"(?:::|\b)(\w+)<?", start[3] or "")
            classes[start[2]] = (
                bases,
                _cpp_members(body, is_public=start[1] == "struct"),
            )

    def members_of(name: str) -> dict[str, str]:
        bases, own = classes.get(name, ([], {}))
        inherited = {
            member: given for base in bases if base != name for member, given in members_of(base).items()
        }
        return inherited | own

    found: Surface = {}
    for name in classes.keys() - {"Lock", "InspectableLock"}:  # they are only inherited from
        for member, given in members_of(name).items():
            own = f"{name}::{member}"
            if member in (name, "capi") or member.endswith("_async"):
                continue
            if name.endswith("Options"):
                found[f"{name.removesuffix('Options') or 'Client'}({member})"] = own
            else:
                found[f"{name}.{member}"] = own
            if name == "Client" and camel(member) in classes:
                options = re.findall(r"(\w+)(?: = [^,]*)?(?:,|\)$)", given)
                found |= {f"{camel(member)}({option})": f"{own}({option})" for option in options}
    return found


def _cpp_members(body: str, *, is_public: bool) -> dict[str, str]:
    """Returns the public members of a class, methods with their parameters."""
    members: dict[str, str] = {}
    method = re.compile(r" {4}(?! |using|friend|struct|template <class T> struct)(?:[^(]*[ &*])?(\w+)\((.*)")
    fields = re.compile(r" {4}(?:[\w:<>]+ )+(\w+(?:, \w+)*)(?: = .*|\{.*\})?;")
    # A member becomes one line, with everything that is indented below it.
    for line in re.sub(r"\n {5,}", " ", body).splitlines():
        if access := re.match(r" *(public|private|protected):", line):
            is_public = access[1] == "public"
        elif is_public and (found := method.match(line)):
            members.setdefault(found[1], found[2].split(" const {")[0])
        elif is_public and (found := fields.match(line)):
            members |= dict.fromkeys(found[1].split(", "), "")
    return members


def python() -> Surface:
    """Reads the classes that the package exports, with the members that they inherit. ``zkcoord.aio`` has the same."""
    package = ROOT / "bindings-python/python/zkcoord"
    classes: dict[str, ast.ClassDef] = {}
    connect: list[str] = []
    for file in sorted(package.rglob("*.py")):
        if file.relative_to(package).parts[0] not in ("aio", "cli", "testing", "_tooz"):
            for node in ast.parse(file.read_text()).body:
                if isinstance(node, ast.ClassDef):
                    classes[node.name] = node
                elif isinstance(node, ast.FunctionDef) and node.name == "connect":
                    connect = _options(node.args)
    exported = re.findall(r'^    "(\w+)",$', (package / "__init__.py").read_text(), re.MULTILINE)

    def members_of(name: str) -> dict[str, list[str]]:
        members: dict[str, list[str]] = {}
        node = classes.get(name)
        for base in node.bases if node else []:
            members |= members_of(ast.unparse(base).split("[")[0])
        return members | (_python_members(node) if node else {})

    found = {f"Client({option})": f"connect({option}=)" for option in connect}
    for name in filter(classes.__contains__, exported):
        for member, options in members_of(name).items():
            found[f"{name}.{member}"] = f"{name}.{member}"
            if name == "Client" and camel(member) in exported:
                found |= {f"{camel(member)}({option})": f"Client.{member}({option}=)" for option in options}
    return found


def _python_members(node: ast.ClassDef) -> dict[str, list[str]]:
    """Returns the public members of a class, methods with the names of their parameters."""
    members: dict[str, list[str]] = {}
    for one in node.body:
        if isinstance(one, ast.FunctionDef) and one.name == "__init__":
            assigned = re.findall(r"^\s+self\.([a-z]\w*)(?:: .*)? = ", ast.unparse(one), re.MULTILINE)
            members |= {name: [] for name in assigned}
        elif isinstance(one, ast.FunctionDef):
            members[one.name] = _options(one.args)
        elif isinstance(one, ast.AnnAssign):
            members[ast.unparse(one.target)] = []
    return {name: options for name, options in members.items() if not name.startswith("_")}


def _options(given: ast.arguments) -> list[str]:
    return [one.arg for one in given.args + given.kwonlyargs if one.arg != "self"]


def node() -> Surface:
    """Reads the classes and interfaces of the TypeScript files, from which the .d.ts files are made."""
    found: Surface = {}
    modifiers = "(?:(?:declare|static|readonly|get|async|abstract|override) )*"
    begin = r"^export (?:abstract )?(class|interface) (\w+)(?: (?:extends|implements) [^{]*)? \{\n"
    for file in sorted((ROOT / "bindings-node/lib").glob("*.ts")):
        if file.stem == "testing":  # as in Python, the test server is not part of the client
            continue
        text = file.read_text()
        for start, body in blocks(text, begin, "\n}"):
            kind, name = start[1], start[2]
            for member in re.finditer(rf"^ {{2}}{modifiers}(\w+)\??(?:<[^(]*>)?[(:]", body, re.MULTILINE):
                own = member[1]
                if (
                    own == "constructor"
                    or _is_internal(text[: start.start()])
                    or _is_internal(body[: member.start()])
                ):
                    continue
                if name == "ConnectOptions":
                    found[f"Client({snake(own)})"] = f"connect({{ {own} }})"
                elif kind == "interface" and name.endswith("Options"):
                    found[f"{name.removesuffix('Options')}({snake(own)})"] = f"{{ {own} }}"
                else:
                    found[f"{name}.{snake(own)}"] = f"{name}.{own}"
    return found


def _is_internal(before: str) -> bool:
    """Returns whether the text ends with a comment that keeps the next member out of the .d.ts files."""
    return before.endswith("*/\n") and "@internal" in before[before.rindex("/**") :]
