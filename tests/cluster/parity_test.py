#!/usr/bin/env python3
"""A client that computes wrongly neither stores wrong parity nor returns wrong bytes, and older wrong parity is repaired."""
import copy
import json
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", ".")]
from harness import Cluster, main, promise, run, slow, wait_for
from keyed import refusal
from stored.opened import open_stored

DATA = os.urandom(6_000_000)
WRONG_ARITHMETIC = b"""
#define _GNU_SOURCE
#include <dlfcn.h>
void ec_encode_data(int length, int from, int to, void* tables, void* in, unsigned char** out) {
    ((void (*)(int, int, int, void*, void*, void*))dlsym(RTLD_NEXT, "ec_encode_data"))(length, from, to, tables, in, out);
    for (int i = 0; i < to && length >= 4096; i++) out[i][77] ^= 4;
}
"""


def with_bad_memory(c):
    """A client in which one bit of each computed cell flips."""
    run("cc", "-shared", "-fPIC", "-x", "c", "-", "-o", f"{c.scratch}/wrong.so", input=WRONG_ARITHMETIC)
    client = copy.copy(c)
    client.env = dict(c.env, LD_PRELOAD=f"{c.scratch}/wrong.so")
    return client


def failure_of_reading(c, reader):
    """The first error. A span has two parity blocks, so at least one of three outages takes a data block."""
    for name in ("blocks-0", "blocks-1", "blocks-2"):
        c.kill(name)
        done = reader.skua("cat", "/f", check=False)
        c.start(name)
        assert DATA.startswith(done.stdout), "wrong bytes"
        if done.returncode != 0:
            return done.stderr.decode()
        assert done.stdout == DATA
    return ""


@promise
def a_client_that_computes_wrongly_gets_errors():
    with Cluster(disks=6, shards=1) as c:
        c.wait_for_level()
        faulty = with_bad_memory(c)
        assert "wrong parity" in refusal(faulty, "put", "/f", input=DATA)
        assert c.skua("ls", "/").stdout == b""
        c.skua("put", "/f", input=DATA)
        assert "test its memory" in failure_of_reading(c, faulty)


@promise
@slow
def wrong_parity_of_an_earlier_level_is_never_read_and_the_scrub_repairs_it():
    with open_stored("format-11") as c:
        with_bad_memory(c).skua("put", "/f", input=DATA)
        assert "its parity was stored wrongly" in failure_of_reading(c, c)
        wait_for(lambda: c.skua("admin", "upgrade", "--finish", check=False).returncode == 0, 60, "the new level")
        c.wait_for_level()

        def scrub():
            [disk] = json.loads(c.skua("admin", "scrub", "--now", "--json", "blocks-0", check=False).stdout)
            return disk["wrong_parity"], disk["unchecked_spans"]
        assert scrub() in ((2, 0), (0, 0)), "the scrub in the background may have been first"
        assert sum("has stored wrong parity" in c.log(f"blocks-{n}") for n in range(6)) == 1
        wait_for(lambda: c.skua("find", "--endangered", check=False).stdout == b"", 60, "the repair")
        assert scrub() == (0, 0)
        assert failure_of_reading(c, c) == ""
        assert b"no problems" in c.skua("admin", "fsck").stdout


main()
