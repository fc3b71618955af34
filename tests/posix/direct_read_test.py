#!/usr/bin/env python3
"""-o direct_read_mib: large files are read without the page cache."""
import ctypes, mmap, os, platform, re, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, Skip, main, promise, run, wait_for

BYTES = os.urandom((3 << 20) + 5)


@promise
def only_smaller_files_stay_in_the_page_cache():
    if tuple(map(int, re.findall(r"\d+", platform.release())[:2])) < (6, 6):
        raise Skip("it needs Linux 6.6")
    with Cluster() as c:
        m = c.another_mount("direct_read_mib=2")
        assert b"exclude each other" in c.skua("mount", tempfile.mkdtemp(dir=c.scratch), "-o", "cached,direct_read_mib=2", check=False).stderr
        for size, cached in ((len(BYTES), False), (1 << 20, True)):
            c.skua("put", f"/{size}", input=BYTES[:size])
            assert run("cat", f"{m}/{size}").stdout == BYTES[:size]
            with open(f"{m}/{size}", "r+b", 0) as f, mmap.mmap(f.fileno(), 0) as mapped:  # a writer uses the page cache
                pages = ctypes.create_string_buffer(size // mmap.PAGESIZE + 1)
                assert ctypes.CDLL(None).mincore(ctypes.byref(ctypes.c_char.from_buffer(mapped)), ctypes.c_size_t(size), pages) == 0
                assert any(pages.raw) == cached, size


@promise
def an_open_reader_sees_changes_from_here_and_from_other_mounts():
    with Cluster() as c:
        m, other = c.another_mount("direct_read_mib=2", "attr_timeout=600"), c.another_mount()
        c.skua("put", "/f", input=BYTES)
        with open(f"{m}/f", "rb", 0) as reader:
            assert reader.read() == BYTES
            with open(f"{other}/f", "ab") as f:
                f.write(b"more")
            wait_for(lambda: reader.read(10) == b"more", 5, "the appended bytes")
            with open(f"{m}/f", "r+b", 0) as f, mmap.mmap(f.fileno(), 0) as mapped:
                f.write(b"written")
                mapped[7:13] = b"mapped"
                assert os.pread(reader.fileno(), 13, 0) == b"writtenmapped"
            with mmap.mmap(reader.fileno(), 0, prot=mmap.PROT_READ) as mapped:
                assert mapped[:] == b"writtenmapped" + BYTES[13:] + b"more"


if __name__ == "__main__":
    main()
