"""References between the manual and the code, checked by tests/lint.py:

    in pages   [text](page.md#heading), `path/file.cc:name`, `path/file.cc`, and paths of folders that end with /
    in code    docs/page.md, docs/page.md, "Heading", and path/README.md

complaints() names each that leads nowhere."""
import os, re, subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
SOURCES = ("*.cc", "*.h", "*.py", "*.sh", "*.mk", "*.pml", "Makefile")
CODE = r"(?:cc|h|py|sh|mk|pml)"


def tracked(*patterns):
    out = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard", *patterns], cwd=ROOT, capture_output=True, text=True)
    return [f for f in out.stdout.split("\n") if f and os.path.isfile(os.path.join(ROOT, f))]


def read(path):
    with open(os.path.join(ROOT, path), errors="replace") as f:
        return f.read()


def headings(page):
    text = re.sub(r"^```.*?^```", "", read(page), flags=re.S | re.M)
    return [h.strip() for h in re.findall(r"^#+ +(.+)$", text, re.M)]


def anchor(heading):
    """As GitHub makes it."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def in_page(page, text):
    """Yields (position, complaint)."""
    folder = os.path.dirname(page)
    for m in re.finditer(r"\]\(([^)\s]*)\)", text):
        target, _, wanted = m[1].partition("#")
        if "://" in target or target.startswith("mailto:"):
            continue
        path = os.path.normpath(os.path.join(folder, target)) if target else page
        if not os.path.exists(os.path.join(ROOT, path)):
            yield m.start(), f"{path} does not exist"
        elif wanted and wanted not in map(anchor, headings(path)):
            yield m.start(), f"{path} has no heading #{wanted}"
    for m in re.finditer(r"`([\w.-]+/[\w./-]+\." + CODE + r")(?::([\w:~]+))?`", text):
        path, name = m[1], m[2]
        if path.startswith("build/"):
            continue
        if not os.path.exists(os.path.join(ROOT, path)) and not os.path.exists(os.path.join(ROOT, folder, path)):
            yield m.start(), f"{path} does not exist"
        elif name and not re.search(r"\b" + re.escape(name.split("::")[-1]) + r"\b", read(path)):
            yield m.start(), f"{path} has no {name}"


def in_source(text):
    """Yields (position, complaint)."""
    # A comment goes on in the next line: docs/internals/consistency.md,\n// "Invariants"
    between = r"(?:\s|//|#)*"
    for m in re.finditer(r"(?<![\w/.{}*-])((?:[\w-]+/)*[\w-]+\.md)\b(?:," + between + r'"([^"\n]+)")?', text):
        path, wanted = m[1], m[2]
        if not os.path.exists(os.path.join(ROOT, path)):
            yield m.start(), f"{path} does not exist"
        elif wanted and wanted not in headings(path):
            yield m.start(), f'{path} has no heading "{wanted}"'


def complaints():
    found = []
    checks = [(f, in_page(f, read(f))) for f in tracked("*.md")]
    checks += [(f, in_source(read(f))) for f in tracked(*SOURCES) if f not in ("tests/references.py", "tests/tree/lint_test.py")]
    for path, all_of_it in checks:
        for at, why in all_of_it:
            found.append(f"{path}:{read(path).count(chr(10), 0, at) + 1}: {why}")
    return found


if __name__ == "__main__":
    print("\n".join(complaints()))
