"""Asks the monitoring port of a local cluster's server."""
import socket
import urllib.error
import urllib.request

from harness import limit, wait_for

RESERVED = []


def free_port():
    """The port stays bound, so the kernel gives it to no other process. A server that names it can still listen there."""
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(("127.0.0.1", 0))
    RESERVED.append(s)
    return s.getsockname()[1]


def watched(c, name):
    """Starts the server again so that it can be watched; the address."""
    address = f"127.0.0.1:{free_port()}"
    c.kill(name)
    with open(f"{c.dir}/run/{name}.cmd", "a", encoding="utf-8") as f:
        f.write(f"--monitor\n{address}\n")
    c.start(name)
    return address


def ask(address, path):
    try:
        with urllib.request.urlopen(f"http://{address}{path}", timeout=limit(5)) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as e:
        return e.code, e.read().decode()
    except OSError:
        return 0, ""


def text_with(address, path, *parts):
    """The first answer that has all these parts."""
    def look():
        text = ask(address, path)[1]
        return all(part in text for part in parts) and text
    return wait_for(look, 60, f"{path} with {parts}")
