#!/usr/bin/env python3
"""What processes send and store, read from the FIELDS lists of the headers: ids, enums, structs, messages with their tags, tables
with their letters. tests/stored/format-N/declarations.txt is what it was in the release that wrote format N.

    python3 tests/declarations.py [COMMIT]      prints the declarations of this tree, or of a commit, as such a file has them

`make lint` calls complaints(): a change after which this tree would misread what an earlier release has written, or would be misread
by it. The rules are in docs/internals/formats.md."""
import glob, os, re, subprocess, sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
FOLDERS = ("core", "raft", "registry", "shard", "cdc", "blocks")
RULES = "The rules are in docs/internals/formats.md."
OTHER_ENUMS = {"net::Kind", "net::Role", "raft::RecordKind", "raft::GroupRecordKind"}    # sent or stored, though in no FIELDS
OPEN, CLOSE = "<({", ">)}"


def headers(commit=None):
    """path -> text"""
    if commit is None:
        paths = sorted(p for folder in FOLDERS for p in glob.glob(f"{ROOT}/{folder}/**/*.h", recursive=True))
        return {os.path.relpath(p, ROOT): open(p, encoding="utf-8").read() for p in paths}
    git = lambda *words: subprocess.run(["git", *words], cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout
    paths = [p for p in git("ls-tree", "-r", "--name-only", commit, *FOLDERS).split() if p.endswith(".h")]
    return {p: git("show", f"{commit}:{p}") for p in paths}


def blanked(text):
    """Without comments and string literals, position for position."""
    return re.sub(r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"', lambda m: re.sub(r"[^\n]", " ", m[0]), text, flags=re.S)


def end_of(text, at):
    """Behind the bracket that closes the one at `at`."""
    depth = 0
    for bracket in re.compile(r"[(){}]").finditer(text, at):
        depth += 1 if bracket[0] in "({" else -1
        if depth == 0:
            return bracket.end()
    raise AssertionError("a bracket is not closed: " + text[at:at + 80])


def split(text):
    """At the commas that are in no bracket."""
    parts, depth, begin = [], 0, 0
    for i, c in enumerate(text):
        depth += (c in OPEN) - (c in CLOSE)
        if c == "," and depth == 0:
            parts.append(text[begin:i])
            begin = i + 1
    return [p for p in (" ".join(p.split()) for p in parts + [text[begin:]]) if p]


class Declarations:
    """ids: name -> type; enums: name -> {value name: number}; structs: name -> ["type name", ...]; messages: (variant, tag) -> struct and
    its reply; tables: (folder, letter) -> (key, row). `where` has path and line of each, `grown` what GROWN says of a struct,
    `since` what SINCE says."""

    def __init__(self, texts):
        self.ids, self.enums, self.structs, self.messages, self.tables = {}, {}, {}, {}, {}
        self.where, self.grown, self.alias, self.tags, self.members, self.variants = {}, {}, {}, {}, {}, set()
        self.since = {}
        for path, text in texts.items():
            if not re.search(r"FIELDS\(|_ID\(|strong_id|enum class", text):
                continue
            self.path, self.text = path, blanked(text)
            self.scope(0, len(self.text), "")
        for name, of in list(self.alias.items()):
            if of.startswith("std::variant<"):
                self.variant(name, of)
                del self.alias[name]
        for name, members in self.members.items():
            self.structs[name] = [self.field(name, f, members) for f in self.structs[name]]
        sent = " ".join(f for fields in self.structs.values() for f in fields)
        self.enums = {name: values for name, values in self.enums.items() if name in OTHER_ENUMS or re.search(rf"(?<![\w:]){name}(?![\w:])", sent)}
        self.tables = {key: tuple(self.resolved(t, scope) for t in pair) for key, (pair, scope) in self.tables.items()}

    def variant(self, name, of):
        self.variants.add(name)
        for one in split(of[len("std::variant<"):-1]):
            struct = self.resolved(one, name)
            if struct in self.tags:
                reply = self.resolved("Reply", struct)
                self.messages[name, self.tags[struct]] = struct if reply == "Reply" else f"{struct}, answered by {reply}"
                self.where[name, self.tags[struct]] = self.where[struct]

    def note(self, key, at):
        self.where[key] = f"{self.path}:{self.text.count(chr(10), 0, at) + 1}"

    def scope(self, begin, end, name):
        """What stands in a namespace or in a struct, which is `name`. Bodies of functions are stepped over."""
        here = re.compile(r"\bnamespace\s+([\w:]+)\s*\{|\bstruct\s+(\w+)[^;{()]*\{|\benum\s+class\s+(\w+)(?:\s*:\s*(\w+))?\s*\{|\b(?:STRONG|WIDENED)_ID\((\w+),\s*([^)]+)\)"
                          r"|\busing\s+(\w+)\s*=\s*([^;]+);|\bFIELDS\(|\bMESSAGE\((\d+)|\bkTag\s*=\s*(\d+)|\bGROWN\(([^)]*)\)|\bSINCE\((\d+)\)|\{")
        at = begin
        while (m := here.search(self.text, at, end)):
            at = m.end()
            inner = lambda part: f"{name}::{part}" if name else part
            if m[1]:
                after = end_of(self.text, at - 1)
                self.scope(at, after - 1, inner("::".join(p for p in m[1].split("::") if p != "skua")).strip(":"))
                at = after
            elif m[2]:
                after = end_of(self.text, at - 1)
                self.note(inner(m[2]), m.start())
                self.scope(at, after - 1, inner(m[2]))
                body = self.text[at:after]
                if (value := re.search(r"using strong_id = void;\s*(\w+) value", body)):
                    self.ids[inner(m[2])] = value[1]
                elif inner(m[2]) in self.structs:
                    self.members[inner(m[2])] = self.members_of(body)
                at = after
            elif m[3]:
                after = end_of(self.text, at - 1)
                self.enum(inner(m[3]), m[4] or "int", self.text[at:after - 1], m.start())
                at = after
            elif m[5] and m[5] != "Name":
                narrow, *wide = split(m[6])
                self.ids[inner(m[5])] = f"{narrow}, {wide[1]} from level {wide[0]} on" if wide else narrow
                self.note(inner(m[5]), m.start())
            elif m[7]:
                what = " ".join(m[8].split())
                if (table := re.fullmatch(r"store::Table<'([^']+)', (\w+), (\w+)>", what)):
                    self.tables[name, table[1]] = ((table[2], table[3]), name)
                    self.note((name, table[1]), m.start())
                elif what != "void" and not re.fullmatch(r"std::u?int\d+_t", what):
                    self.alias[inner(m[7])] = what
            elif m[0] == "FIELDS(" and name:
                after = end_of(self.text, at - 1)
                self.structs[name] = split(self.text[at:after - 1])
                at = after
            elif m[9] or m[10]:
                self.tags[name] = int(m[9] or m[10])
            elif m[11]:
                self.grown[name] = m[11]
            elif m[12]:
                self.since[name] = int(m[12])
            elif m[0] == "{":
                at = end_of(self.text, at - 1)

    def enum(self, name, of, body, at):
        values, last = {"": of}, -1
        if "SKUA_ERRORS(X)" in body:   # core/base/errors.h
            values |= {n: int(v) for v, n in re.findall(r"\bX\((\d+), (\w+),", self.text)}
            body = body.split("#")[0]
        for one in split(body):
            value, _, number = (part.strip() for part in one.partition("="))
            last = int(number, 0) if number else last + 1
            values[value] = last
        self.enums[name] = values
        self.note(name, at)

    @staticmethod
    def members_of(body):
        """name -> (type, default) of the data members."""
        while (nested := re.search(r"\b(struct|enum class)\s+\w+[^;{()]*\{", body)):
            body = body[:nested.start()] + body[end_of(body, nested.end() - 1):]
        while (macro := re.search(r"\b(FIELDS|MESSAGE|GROWN|SINCE)\(", body)):
            body = body[:macro.start()] + ";" + body[end_of(body, macro.end() - 1):]
        while (function := re.search(r"\)[^;{}()]*\{", body)):
            body = body[:function.end() - 1] + ";" + body[end_of(body, function.end() - 1):]
        found = {}
        for statement in re.sub(r"(= )?\{[^{}]*\}", "", body).split(";"):
            words = " ".join(statement.strip(" }\n").split())
            if re.match(r"(static|using|friend|template|constexpr|bool operator|explicit)\b", words) or "(" in words:
                continue
            first, *others = split(words) or [""]
            if (m := re.fullmatch(r"(.*[\w>]) (\w+)(?: = (.*))?", first)):
                found[m[2]] = (m[1], m[3])
                for other in others:
                    member, _, value = other.partition(" = ")
                    found[member] = (m[1], value)
        return found

    def resolved(self, of, scope):
        """A type by its whole name, as seen from `scope`; aliases replaced."""
        def one(m):
            word = m[0]
            if word.startswith("std::"):
                return word[5:]
            parts = scope.split("::") if scope else []
            for n in range(len(parts), -1, -1):
                name = "::".join(parts[:n] + [word])
                if name in self.alias:
                    return self.resolved(self.alias[name], name.rpartition("::")[0])
                if name in self.structs or name in self.ids or name in self.enums or name in self.variants:
                    return name
            return word
        return re.sub(r"[A-Za-z_][\w:]*", one, of)

    def field(self, struct, name, members):
        if name not in members:
            raise AssertionError(f"{self.where[struct]}: tests/declarations.py finds no member {name} of {struct}")
        of, value = members[name]
        default = f" = {value}" if value and value not in ("0", "false") else ""
        if of.startswith("std::variant<"):
            self.variant(f"{struct}::{name}", of)
            of = f"{struct}::{name}"
        return f"{self.resolved(of, struct)} {name}{default}"

    def text_of(self):
        """One declaration a line."""
        lines = [f"id {name}: {of}" for name, of in sorted(self.ids.items())]
        lines += [f"enum {name}: {values['']}" + "".join(f", {n} = {v}" for n, v in values.items() if n) for name, values in sorted(self.enums.items())]
        lines += [f"struct {name}: {', '.join(fields) or '-'}" for name, fields in sorted(self.structs.items()) if not name.endswith("Prefix")]
        lines += [f"message {variant} {tag}: {struct}" for (variant, tag), struct in sorted(self.messages.items())]
        lines += [f"table {folder} {letter}: {', '.join(pair)}" for (folder, letter), pair in sorted(self.tables.items())]
        return "".join(line + "\n" for line in lines)


def complaints(texts=None):
    """path:line: why, for everything that would no longer be what an earlier release reads and writes. `texts`: headers()"""
    now = Declarations(texts or headers())
    found = {}
    for level, path in sorted(snapshots().items(), reverse=True):   # of a declaration that breaks several, what the newest asks for
        text = open(os.path.join(ROOT, path), encoding="utf-8").read()
        found = Comparison(now, level, path).complaints(text) | found
    return list(found.values())


def snapshots():
    """level -> path of the declarations that its release had"""
    found = glob.glob("tests/stored/format-*/declarations.txt", root_dir=ROOT)
    return {int(re.search(r"format-(\d+)", path)[1]): path for path in found}


class Comparison:
    """This tree beside what the release of one level has."""

    def __init__(self, now, level, snapshot):
        self.now, self.level, self.snapshot = now, level, snapshot
        self.lines = dict(line.split(": ", 1) for line in now.text_of().splitlines())
        self.keys = {key for key, _ in now.tables.values()}

    def complaints(self, text):
        """declaration -> path:line: why"""
        found = {}
        for line in text.splitlines():
            head, was = line.split(": ", 1)
            if self.lines.get(head) == was:
                continue
            kind, name = head.split(" ", 1)
            why = f"it is gone, but format {self.level} has it. {self.hint(kind)}" if head not in self.lines else getattr(self, kind)(name, was, self.lines[head])
            if why:
                where = self.now.where.get(name) or self.now.where.get(self.key_of(name)) or self.snapshot
                found[head] = f"{where}: {head}: {why} {RULES}"
        for name, since in self.now.since.items():
            if since <= self.level and f"\nstruct {name}: " not in text:
                found[f"struct {name}"] = (f"{self.now.where[name]}: struct {name}: it says `SINCE({since})`, but the release of format {self.level} "
                                           f"does not know it. Write `SINCE({self.level + 1})`. {RULES}")
        return found

    @staticmethod
    def key_of(name):
        first, _, last = name.rpartition(" ")
        return first, int(last) if last.isdigit() else last

    def hint(self, kind):
        again = f"If only its name has changed, change that in {self.snapshot} too."
        return {"message": "Earlier releases go on sending it: keep it, and answer it.", "table": "Rows may still be there: keep the table."}.get(kind, again)

    def id(self, name, was, now):
        wide = re.fullmatch(re.escape(was) + r", (\w+) from level (\d+) on", now)
        return not (wide and int(wide[2]) > self.level) and (f"its values have {was} in all that format {self.level} has stored, and now {now}. "
                                                   f"Only larger values may have a longer form: `WIDENED_ID({name}, {was}, {self.level + 1}, {wide[1] if wide else now})`.")

    def enum(self, name, was, now):
        there = now.split(", ")
        changed = [one for one in was.split(", ") if one not in there]
        return changed and (f"{changed[0]} has changed. Numbers stay with their values for ever; new values get new numbers. "
                            f"If only a name has changed, change it in {self.snapshot} too.")

    def struct(self, name, was, now):
        was, now = ([] if fields == "-" else split(fields) for fields in (was, now))
        for n, field in enumerate(was):
            if now[n:n + 1] != [field]:
                return (f"field {n + 1} was `{field}` and is {'`' + now[n] + '`' if n < len(now) else 'gone'}. Fields are never changed, moved or removed; new ones "
                        f"go to the end of FIELDS. If only a name has changed, change it in {self.snapshot} too.")
        if name in self.keys:
            return "it is the key of a table, and keys never change. Make another table."
        numbers = [int(n) for n in re.findall(r"\d+", self.now.grown.get(name, ""))]  # GROWN(level, fields before it, level, ...)
        before = next((fields for level, fields in zip(numbers[::2], numbers[1::2]) if level > self.level), None)
        return before != len(was) and f"format {self.level} has its first {len(was)} fields only. Say from which level on there are more: `GROWN({self.level + 1}, {len(was)})` behind FIELDS."

    def message(self, name, was, now):
        return f"this tag was {was} and is now {now}. Tags are never reused: take a new one."

    def table(self, name, was, now):
        return f"this letter had {was} and now has {now}. Letters are never reused: take a new one."


def main():
    print(Declarations(headers(*sys.argv[1:])).text_of(), end="")


if __name__ == "__main__":
    main()
