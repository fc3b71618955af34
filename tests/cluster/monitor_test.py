#!/usr/bin/env python3
"""What servers and mounts tell Prometheus and load balancers (core/net/monitoring/monitor.h), checked with promtool; and the registry's web
page (registry/page.h), in headless Chromium."""
import glob, json, os, re, shutil, subprocess, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import ROOT, Cluster, Skip, can_mount, main, promise, run, slow, wait_for
from snapshotting import running_mirror
from watching import ask, free_port, text_with, watched

MONITORING = os.path.join(ROOT, "tools/monitoring")


def promtool(*args, **how):
    """Of Debian's package, which is not installed: its service would start."""
    place = os.path.join(ROOT, "build/promtool")
    if not os.path.exists(place):
        with tempfile.TemporaryDirectory(prefix="skua-test-") as scratch:
            fetched = subprocess.run(["apt-get", "download", "prometheus"], cwd=scratch, capture_output=True, check=False)
            packages = glob.glob(scratch + "/*.deb")
            if fetched.returncode or not packages:
                raise Skip("promtool cannot be fetched: no Debian mirror answers")
            subprocess.run(["dpkg", "-x", packages[0], scratch], check=True)
            shutil.copy(scratch + "/usr/bin/promtool", f"{place}.{os.getpid()}")
            os.rename(f"{place}.{os.getpid()}", place)
    done = subprocess.run([place, *args], capture_output=True, text=True, check=False, **how)
    assert done.returncode == 0, done.stdout + done.stderr


def metrics_of_a_mirror(c):
    c.wait_for_level()
    for volume in ("/source", "/copy"):
        c.skua("volume", "create", volume)
    address = f"127.0.0.1:{free_port()}"
    with running_mirror(c, "/source", "skua:/copy", "--every", "1h", "--monitor", address):
        text = text_with(address, "/metrics", 'skua_mirror_rounds_total{volume="/source"} 1\n')
    promtool("check", "metrics", input=text)
    return text


@promise
@slow
def prometheus_understands_what_servers_tell():
    with Cluster(disks=3, shards=2) as c:
        c.skua("put", "/a", input=b"x" * 1_000_000)
        told = ""
        for name, expected in (("shard-0", 'skua_group_leading{group="shard:1"} 1'), ("blocks-0", "skua_disk_free_bytes{disk="),
                               ("registry-0", 'skua_group_up{group="registry"} 1')):
            address = watched(c, name)
            text = text_with(address, "/metrics", expected)
            assert wait_for(lambda: ask(address, "/healthz") == (200, "ok\n"), 30, f"{name} says that it is healthy")
            promtool("check", "metrics", input=text)
            told += text
        registry, mount = address, ""
        if can_mount():
            address = f"127.0.0.1:{free_port()}"
            point = c.mount("--monitor", address)
            with open(point + "/b", "wb") as f:
                f.write(b"x" * 100_000)
            with open(point + "/b", "rb") as f:
                f.read()
            assert not os.path.exists(point + "/missing")
            mount = text_with(address, "/metrics", "skua_mount_written_bytes_total 100000\n", "skua_mount_read_bytes_total 100000\n",
                              'skua_mount_errors_total{error="ENOENT"} ', "skua_mount_requests_waiting ",
                              'skua_mount_operation_seconds_bucket{operation="write",le="+Inf"} ')
            wait_for(lambda: ask(address, "/healthz") == (200, "ok\n"), 30, "a healthy mount")
            promtool("check", "metrics", input=mount)
        c.kill("blocks-1")
        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", "blocks-1", check=False).returncode == 0, 30, "a dead disk")
        text = text_with(registry, "/metrics/cluster", "\nskua_cluster_dead_disks 1\n", "\nskua_cluster_unreadable_spans 0\n",
                         f"\nskua_cluster_blocked_spans {2 if mount else 1}\n", "\nskua_cluster_survey_complete 1\n")
        promtool("check", "metrics", input=text)
        told += text
        told += metrics_of_a_mirror(c)
        names = set(re.findall(r"^(skua_\w+)", told + mount, re.M))
        used = set()
        with open(MONITORING + "/alerts.yml", encoding="utf-8") as rules, open(MONITORING + "/dashboard.json", encoding="utf-8") as board:
            for text in (rules.read(), json.dumps(json.load(board))):
                used |= set(re.findall(r"skua_\w+", text))
        if not mount:
            used = {name for name in used if not name.startswith("skua_mount_")}
        assert used and used <= names, f"rules and dashboard use what nobody tells: {used - names}"


@promise
def the_alert_rules_are_valid():
    promtool("check", "rules", MONITORING + "/alerts.yml")


def overview_when(address, condition, what):
    """The first overview that meets the condition. A busy server may fail to answer."""
    def look():
        status, text = ask(address, "/overview.json")
        return status == 200 and condition(now := json.loads(text)) and now
    return wait_for(look, 60, what)


def in_chromium(scratch, address, *what):
    """The page with all that its script has done. The browser may reach nothing but this machine."""
    browser = shutil.which("chromium")
    if not browser:
        raise Skip("chromium is missing; `make deps` installs it")
    flags = ("--headless=new", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking",
             "--disable-component-update", "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
             f"--user-data-dir={scratch}/browser", "--virtual-time-budget=7000")
    return run(browser, *flags, *what, f"http://{address}/", timeout=90).stdout.decode()


@promise
def the_web_page_shows_names_as_text_and_says_what_to_do_about_a_missing_disk():
    with Cluster(disks=3, shards=1) as c:
        place = f"{c.dir}/run/blocks-2.cmd"
        with open(place, encoding="utf-8") as f:
            command = f.read()
        assert "\nblocks-2\n" in command, command
        c.kill("blocks-2")
        with open(place, "w", encoding="utf-8") as f:
            f.write(command.replace("\nblocks-2\n", "\n<b>x</b>\n"))
        c.start("blocks-2")
        address = watched(c, "registry-0")
        complete = lambda now: (now["health"] == "healthy" and any(d["server"] == "<b>x</b>" for d in now["disks"])
                                and all("written_bytes" in d for d in now["disks"]))
        assert len(overview_when(address, complete, "a healthy cluster with the new name")["disks"]) == 3
        healthy = lambda page: ">Healthy</h1>" in page and page
        page = wait_for(lambda: healthy(in_chromium(c.scratch, address, "--dump-dom")), 60, "the page of a healthy cluster")
        assert "&lt;b&gt;x&lt;/b&gt;" in page and "<b>" not in page.replace("<body>", ""), page
        assert "3 of 3" in page and ">nothing to do<" in page, page
        c.kill("blocks-1")
        overview_when(address, lambda now: now["health"] == "degraded", "the disk that is missing")
        degraded = lambda page: ">Degraded</h1>" in page and page
        page = wait_for(lambda: degraded(in_chromium(c.scratch, address, "--dump-dom")), 60, "the page of a degraded cluster")
        assert ">nothing to do<" not in page and "confirm-dead --disk" in page and "skua cluster start blocks-1" in page, page


@promise
def each_registry_server_has_the_page_and_says_when_nobody_leads():
    with Cluster(disks=3, shards=1, replicas=3) as c:
        registry = next(g for g in c.status()["groups"] if g["kind"] == "registry")
        follower = next(m for m in registry["members"] if m != registry["leader"])
        address = watched(c, follower)
        overview_when(address, lambda now: now["health"] == "healthy", "a healthy cluster")
        c.skua("policy", "set", "/", "scheme=4+2", "--force")
        overview_when(address, lambda now: any("the scheme 4+2 needs 5" in t for t in now["troubles"]), "the root's new scheme")
        c.skua("policy", "set", "/", "scheme=")
        overview_when(address, lambda now: now["health"] == "healthy", "the first scheme again")
        c.kill("blocks-1")
        overview_when(address, lambda now: now["health"] == "degraded" and any("blocks-1" in t for t in now["troubles"]), "the server that is away")
        for name in registry["members"]:
            if name != follower:
                c.kill(name)
        now = overview_when(address, lambda now: "disks" not in now, "a registry without a leader")
        assert "no leader" in now["troubles"][0] and now["health"] == "not healthy", now
        text_with(address, "/metrics/cluster", "\nskua_cluster_survey_complete 0\n")


main()
