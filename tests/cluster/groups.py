"""Metadata groups of a cluster with three replicas: who leads them, and whether all members are in step."""
from harness import wait_for

HOSTS = [f"{kind}-{i}" for kind in ("registry", "cdc", "shard") for i in range(3)]


def leader(c, kind, number=0):
    """The server that leads the group, as soon as the registry knows of one that runs."""
    def known():
        for g in c.status()["groups"]:
            if g["kind"] == kind and g["id"] == number and g["leader"]:
                return g["leader"]
        return None
    return wait_for(known, 20, f"a leader of {kind} {number}")


def healthy(c):
    try:
        return wait_for(lambda: c.status()["healthy"], 30, "a healthy cluster")
    except AssertionError as e:
        raise AssertionError(f"{e}; the status says:\n{c.status_text()}") from None


def settled(c):
    """Every group has its three members in step, and nobody is catching up."""
    def look():
        status = c.status()
        return status["healthy"] and all(
            len(g["members"]) == 3 and g["learners"] == 0 and all(lag is not None and lag < 100 for lag in g["lag"].values())
            for g in status["groups"])
    return wait_for(look, 60, "all members in step")
