"""Clients with named keys, for tests of a local cluster."""
import copy
import json
import os
import socket
import struct

from harness import limit


def client_of(c, path):
    """Returns the cluster as a machine sees it that has only this one file."""
    other = copy.copy(c)
    other.env = dict(c.env, SKUA_CONFIG=path, HOME=c.scratch)
    return other


def with_key(c, name, *options):
    """Makes a named key, and returns the cluster as the key's machine sees it."""
    path = os.path.join(c.scratch, f"{name}.conf")
    c.skua("admin", "key", "add", name, "-o", path, *options)
    return client_of(c, path)


def rotate(c, client, name, *options):
    c.skua("admin", "key", "rotate", name, "-o", client.env["SKUA_CONFIG"], *options)


def keys_of(c):
    return {key["name"]: key for key in json.loads(c.skua("admin", "key", "list", "--json").stdout)}


def refusal(c, *command, **how):
    """Returns the message of a command that must fail."""
    done = c.skua(*command, check=False, **how)
    assert done.returncode != 0, f"`skua {' '.join(command)}` has worked"
    return done.stderr.decode()


def errno_of(call, *args):
    """Returns 0 if the call works."""
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def write(path, data=b"x"):
    with open(path, "wb") as f:
        f.write(data)
        f.flush()
        os.fsync(f.fileno())


def read(path):
    with open(path, "rb") as f:
        return f.read()


def audit_lines(c):
    logs = [c.log(name.removesuffix(".log")) for name in sorted(os.listdir(f"{c.dir}/logs"))]
    return [line for log in logs for line in log.splitlines() if " audit " in line]


def demands_tls(address):
    """By the flags of the hello with which the server answers one of another cluster."""
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=limit(5)) as s:
        s.sendall(struct.pack("<4sI", b"SKUA", 2).ljust(128, b"\0"))
        return bool(s.recv(128, socket.MSG_WAITALL)[18] & 2)
