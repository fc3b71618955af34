#!/usr/bin/env python3
"""A systemctl for machines of tests without systemd: enable, start, stop, kill and restart of the units of tools/package, by the command
lines, users and options that stand there. UNITS is their folder."""
import glob, os, pwd, signal, subprocess, sys, time

UNITS, RUN = os.environ["UNITS"], "/run/skua-test"


def section(unit):
    with open(os.path.join(UNITS, unit)) as f:
        return [tuple(line.rstrip("\n").split("=", 1)) for line in f if "=" in line and not line.startswith("#")]


def pid_of(unit):
    try:
        with open(f"{RUN}/{unit}.pid") as f:
            pid = int(f.read())
        with open(f"/proc/{pid}/stat") as f:
            return pid if f.read().rsplit(")", 1)[1].split()[0] != "Z" else None
    except (OSError, ValueError):
        return None


def start(unit):
    if pid_of(unit):
        return
    said = dict(section(unit))
    variables = {}
    with open(said["EnvironmentFile"]) as f:
        for line in f:
            if "=" in line and not line.startswith("#"):
                name, value = line.rstrip("\n").split("=", 1)
                variables[name] = value
    words = []
    for word in said["ExecStart"].split():
        words += variables.get(word[1:], "").split() if word.startswith("$") else [word]
    user = pwd.getpwnam(said["User"])
    with open(f"/var/log/{unit}.log", "ab") as log:
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True, cwd="/",
                                   user=user.pw_uid, group=user.pw_gid, extra_groups=[], umask=int(said["UMask"], 8))
    with open(f"{RUN}/{unit}.pid", "w") as f:
        f.write(str(process.pid))


def stop(unit, number=signal.SIGTERM):
    pid = pid_of(unit)
    if not pid:
        return
    os.kill(pid, number)
    while pid_of(unit):
        time.sleep(0.01)


def main():
    os.makedirs(RUN, exist_ok=True)
    verb, *names = [word for word in sys.argv[1:] if not word.startswith("--")]
    units = []
    for name in names:
        name += "" if "." in name else ".service"
        if name.endswith(".target"):    # those that are enabled
            units += [os.path.basename(path)[:-8] for path in glob.glob(f"{RUN}/*.enabled") if verb != "enable"]
        else:
            units.append(name)
    for unit in units:
        section(unit)
        if verb == "enable":
            open(f"{RUN}/{unit}.enabled", "w").close()
        if verb == "kill":      # always as with --signal=KILL
            stop(unit, signal.SIGKILL)
        if verb in ("stop", "restart"):
            stop(unit)
        if verb in ("start", "restart"):
            start(unit)


main()
