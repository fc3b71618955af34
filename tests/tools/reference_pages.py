"""What the generated pages share: Markdown, the product's string literals, and the comparison with the page in the tree."""
import difflib
import functools
import re
from collections.abc import Iterable, Sequence
from pathlib import Path

import references
from harness import ROOT

NOTICE = "`make reference` writes this page, and `make test` checks that it is current. Do not edit it."


def escaped(text: str) -> str:
    """A program's text as Markdown. What it has in backticks stays code."""
    return re.sub(r"`[^`]*`|[*<~\\]", lambda m: m[0] if len(m[0]) > 1 else "\\" + m[0], text)


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Empty if there are no rows."""
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in rows]
    return "\n".join(["| " + " | ".join(head) + " |", "|---" * len(head) + "|", *lines]) if lines else ""


def link(heading: str) -> str:
    return f"[{heading}](#{references.anchor(heading)})"


def joined(paragraphs: Iterable[str]) -> str:
    return "\n\n".join(filter(None, paragraphs)) + "\n"


@functools.cache
def sources() -> dict[str, str]:
    """The product's C++ by path, without lines of comments, and with adjacent string literals joined."""
    texts = {path: references.read(path) for path in references.tracked("*.cc", "*.h") if not path.startswith("tests/")}
    return {path: re.sub(r'"\n\s*"', "", re.sub(r"^\s*//.*", "", text, flags=re.MULTILINE)) for path, text in texts.items()}


def in_source(literal: str) -> bool:
    return any(f'"{literal}"' in text for text in sources().values())


def assert_current(page: str, made: str) -> None:
    kept = Path(ROOT, page).read_text(encoding="utf-8")
    changes = "\n".join(difflib.unified_diff(kept.splitlines(), made.splitlines(), "kept", "made", n=0, lineterm=""))
    assert made == kept, f"{page} is old: run `make reference`\n{changes}"
