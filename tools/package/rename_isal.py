#!/usr/bin/env python3
"""rename_isal.py LIBRARY COPY CALLS: makes the copy of ISA-L that only libskua uses.

The dynamic linker gives each name to the first object of the process that defines it, also for calls inside ISA-L. So a program
with its own gf_inv(), or with another release of ISA-L, would change the parity that libskua computes. Debian has no static
ISA-L that could be hidden inside libskua.

COPY has the code of LIBRARY, but its file name is its soname, and each of its symbols begins with PREFIX. CALLS gets assembly code
that leads from the usual names to the new ones, and that libskua does not export. It handles 64-bit little-endian ELF.
"""
import os
import struct
import sys
from typing import NamedTuple

PREFIX = b"skua_isal_"
PT_LOAD, PT_NOTE, READABLE = 1, 4, 4
SHT_DYNAMIC, SHT_DYNSYM, SHT_GNU_HASH = 6, 11, 0x6FFFFFF6
DT_STRTAB, DT_STRSZ, DT_SONAME = 5, 10, 14
STT_OBJECT = 1
LARGEST_PAGE = 64 << 10
JUMPS = {62: "jmp {}@PLT", 183: "b {}"}  # by e_machine: x86-64 and ARM64
SEGMENT, SECTION, SYMBOL, DYNAMIC = (struct.Struct(layout) for layout in ("<IIQQQQQQ", "<IIQQQQIIQQ", "<IBBHQQ", "<QQ"))


class Section(NamedTuple):
    name: int
    kind: int
    flags: int
    address: int
    offset: int
    size: int
    link: int
    info: int
    alignment: int
    entry_size: int

    def entries(self) -> range:
        return range(self.offset, self.offset + self.size, self.entry_size)


class Library:
    def __init__(self, path: str) -> None:
        with open(path, "rb") as f:
            self.image = bytearray(f.read())
        self.machine, segments, sections, segment_count, section_count = struct.unpack_from("<18xH12xQQ8xH2xH", self.image)
        if not self.image.startswith(b"\x7fELF\2\1") or self.machine not in JUMPS:
            sys.exit(f"{path} is not a library for x86-64 or ARM64")
        self.segment_headers = range(segments, segments + segment_count * SEGMENT.size, SEGMENT.size)
        self.section_headers = range(sections, sections + section_count * SECTION.size, SECTION.size)
        self.sections = [Section(*SECTION.unpack_from(self.image, at)) for at in self.section_headers]
        self.by_kind = {one.kind: one for one in self.sections}
        old = self.sections[self.by_kind[SHT_DYNSYM].link]
        self.strings = self.image[old.offset:old.offset + old.size]  # New strings are appended, so old offsets stay right.

    def add_string(self, text: bytes) -> int:
        self.strings += text + b"\0"
        return len(self.strings) - len(text) - 1

    def set_dynamic(self, tag: int, value: int) -> None:
        (at,) = (at for at in self.by_kind[SHT_DYNAMIC].entries() if DYNAMIC.unpack_from(self.image, at)[0] == tag)
        DYNAMIC.pack_into(self.image, at, tag, value)

    def rename_symbols(self) -> list[str]:
        """Returns the old names of the functions."""
        names, functions = [], []
        for at in self.by_kind[SHT_DYNSYM].entries():
            start, info, _, defined_in, _, _ = SYMBOL.unpack_from(self.image, at)
            name = bytes(self.strings[start:self.strings.index(0, start)])
            if defined_in and name:
                if info & 15 != STT_OBJECT:  # Some of the functions in assembly code have no type.
                    functions.append(name.decode())
                name = PREFIX + name
                struct.pack_into("<I", self.image, at, self.add_string(name))
            names.append(name)
        self.write_hash_table(names)
        return functions

    def write_hash_table(self, names: list[bytes]) -> None:
        """The table gets only one bucket, because more would need another order of the symbols. Its Bloom filter keeps most
        lookups out of that bucket."""
        table = self.by_kind[SHT_GNU_HASH]
        _, first, words, shift = struct.unpack_from("<4I", self.image, table.offset)
        bloom, chain = [0] * words, []
        for name in names[first:]:
            value = 5381
            for byte in name:
                value = (value * 33 + byte) % 2**32
            bloom[value // 64 % words] |= 1 << value % 64 | 1 << (value >> shift) % 64
            chain.append(value & ~1)
        chain[-1] |= 1  # the end of the bucket
        struct.pack_into(f"<4I{words}QI{len(chain)}I", self.image, table.offset, 1, first, words, shift, *bloom, first, *chain)

    def append_strings(self) -> None:
        """The strings no longer fit into their place. They get a last segment, whose header replaces that of the notes."""
        segments = [SEGMENT.unpack_from(self.image, at) for at in self.segment_headers]
        end = max(address + size for _, _, _, address, _, _, size, _ in segments)
        offset, size = len(self.image), len(self.strings)
        address = end + -end % LARGEST_PAGE + offset % LARGEST_PAGE
        segments.remove(next(one for one in segments if one[0] == PT_NOTE))
        segments.append((PT_LOAD, READABLE, offset, address, address, size, size, LARGEST_PAGE))
        for at, segment in zip(self.segment_headers, segments):
            SEGMENT.pack_into(self.image, at, *segment)
        index = self.by_kind[SHT_DYNSYM].link
        SECTION.pack_into(self.image, self.section_headers[index], *self.sections[index]._replace(address=address, offset=offset, size=size))
        self.set_dynamic(DT_STRTAB, address)
        self.set_dynamic(DT_STRSZ, size)
        self.image += self.strings


def main(source: str, copy: str, calls: str) -> None:
    library = Library(source)
    functions = library.rename_symbols()
    library.set_dynamic(DT_SONAME, library.add_string(os.fsencode(os.path.basename(copy))))
    library.append_strings()
    with open(copy + ".new", "wb") as f:  # A running process may have mapped the old file.
        f.write(library.image)
    os.replace(copy + ".new", copy)
    with open(calls, "w", encoding="ascii") as text:
        for name in functions:  # They are weak, because OpenSSL has a gf_mul, too. The linker drops those that are not called.
            jump = JUMPS[library.machine].format(PREFIX.decode() + name)
            text.write(f'.section .text.{name},"ax"\n.balign 4\n.weak {name}\n.hidden {name}\n.type {name},%function\n{name}: {jump}\n')
        text.write('.section .note.GNU-stack,"",%progbits\n')


if __name__ == "__main__":
    main(*sys.argv[1:])
