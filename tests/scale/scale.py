#!/usr/bin/env python3
"""`make scale`: simulates a cluster of 30,000 disks, and prints the figures. With --record, it writes them and a plot into docs/."""
import argparse
import concurrent.futures
import json
import math
import os
import re
import subprocess
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
FULL, SIZES, DISKS_EACH, YEAR = 300, (30, 100, 200, 300), 100, 365 * 86400
DISK_LOSSES, MACHINE_LOSSES = 0.02, 0.01      # of each disk and each machine, in a year
SCHEMES = ((4, 2), (10, 4))


def simulate(build, *words):
    return json.loads(subprocess.run([os.path.join(build, "tests/skua-scale"), *map(str, words)], check=True, stdout=subprocess.PIPE).stdout)


def chance_of_loss(machines, data, parity, machine):
    """In a year, that some span loses more blocks than it has parity. `machine` is the simulated repair of a machine.

    It follows the spans that miss the most blocks, because repair takes those first. Each failure hits its share of them, and
    they then wait until it is declared dead and they are found. Failures are independent."""
    width, wait = data + parity, machine["declared_dead_s"] + machine["survey_s"]
    rate = machine["blocks"] / machine["repair_s"]
    failures = ((DISK_LOSSES * machines * DISKS_EACH / YEAR, 1 / (machines * DISKS_EACH)), (MACHINE_LOSSES * machines / YEAR, 1 / machines))
    steps = 6

    def lost(missing, spans):
        if missing > parity:
            return -math.expm1(-spans)
        periods = [(wait, spans)] + [(spans / rate / steps, spans * (i + 0.5) / steps) for i in range(steps)]
        return sum(often * seconds * lost(missing + 1, left * (width - missing) * share) for seconds, left in periods for often, share in failures)
    return -math.expm1(-sum(often * YEAR * lost(1, machine["blocks"] * machines * share) for often, share in failures))


def busiest(control, key):
    return max(member[key] for member in control["members"])


def figures(found):
    control, fill, placement = found["control", FULL], found["fill", FULL], found["placement", FULL]
    spread = max(most - least for least, most in fill["days"])
    cores, mbit = busiest(control, "cores"), busiest(control, "mbit_per_s")
    yield "the busiest registry server: processor", f"{cores:.2f} cores", "<= 0.5", cores <= 0.5, "simulated"
    yield "the same: traffic in both directions", f"{mbit:.0f} Mbit/s", "<= 100", mbit <= 100, "simulated"
    yield "the same: requests", f"{busiest(control, 'requests_per_s'):,.0f} per second", "", None, "simulated"
    yield "the same: its longest turn", f"{1000 * control['longest_step_s']:.0f} ms", "", None, "simulated"
    cores, mbit = (busiest(found["degraded", FULL], key) for key in ("cores", "mbit_per_s"))
    yield "the same while another registry server is away", f"{cores:.2f} cores, {mbit:.0f} Mbit/s", "", None, "simulated"
    yield "the cluster map", f"{control['map_bytes'] / 1e6:.1f} MB", "", None, "simulated"
    yield "placing a span of `4+2`", f"{placement['span_us']:.1f} µs", "<= 20", placement["span_us"] <= 20, "measured"
    yield "indexing the disks for that, after new hints", f"{placement['index_ms']:.1f} ms", "", None, "measured"
    yield "fullest and emptiest disk on the worst day of a year, without new disks that still fill", f"{spread:.1f} points", "<= 5", spread <= 5, "simulated"
    yield "the longest that a new disk takes to fill", f"{fill['days_to_fill']} days", "", None, "modelled"
    for data, parity in SCHEMES:
        disk, machine = (found[what, FULL, data, parity] for what in ("disk", "machine"))
        minutes, hours = ((one["declared_dead_s"] + one["repair_s"]) / unit for one, unit in ((disk, 60), (machine, 3600)))
        yield f"`{data}+{parity}`: from the failure of a disk to full redundancy", f"{minutes:.0f} minutes", "<= 120", minutes <= 120, "modelled"
        yield f"`{data}+{parity}`: the same for a machine with 100 disks", f"{hours:.1f} hours", "", None, "modelled"
        yield f"`{data}+{parity}`: chance of losing any data in a year", f"{chance_of_loss(FULL, data, parity, machine):.0e}", "", None, "computed"


def panel(left, title, unit, top, right, lines):
    """One chart of the plot. `lines` are (label, colour, points)."""
    def at(x, y):
        return f"{left + 45 + 235 * x / right:.1f},{210 - 165 * y / top:.1f}"

    def text(x, y, words, more=""):
        return f'<text x="{x:.0f}" y="{y:.0f}" {more}>{words}</text>'
    parts = [text(left + 45, 25, title, 'font-weight="bold"'), text(left + 160, 245, unit, 'text-anchor="middle"')]
    for step in range(5):
        y, x = top * step / 4, right * step / 4
        parts += [f'<polyline points="{at(0, y)} {at(right, y)}" stroke="#ddd"/>', text(left + 40, 214 - 165 * step / 4, f"{y:g}", 'text-anchor="end"'),
                  text(left + 45 + 235 * step / 4, 226, f"{x:,.0f}", 'text-anchor="middle"')]
    for n, (label, colour, points) in enumerate(lines):
        parts += [f'<polyline points="{" ".join(at(*p) for p in points)}" fill="none" stroke="{colour}" stroke-width="2"/>',
                  text(left + 52, 62 + 15 * n, label, f'fill="{colour}"')]
    return "\n".join(parts)


def plot(found):
    blue, red = "#1f5fa8", "#b3402a"

    def load(key):
        return [(label, colour, [(n * DISKS_EACH, pick(m[key] for m in found["control", n]["members"])) for n in SIZES])
                for label, colour, pick in (("leader", red, max), ("follower", blue, min))]
    days = list(enumerate(found["fill", FULL]["days"]))[::4]
    fill = [("fullest disk", red, [(day, both[1]) for day, both in days]), ("emptiest disk", blue, [(day, both[0]) for day, both in days])]
    panels = (panel(0, "Registry: cores", "disks", 0.5, FULL * DISKS_EACH, load("cores")),
              panel(310, "Registry: Mbit/s", "disks", 100, FULL * DISKS_EACH, load("mbit_per_s")), panel(620, "Percent in use", "days", 100, 364, fill))
    return ('<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 930 255" font-family="sans-serif" font-size="12">\n'
            '<rect width="930" height="255" fill="white"/>\n' + "\n".join(panels) + "\n</svg>\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--record", action="store_true")
    args = parser.parse_args()
    parts = [("fill", FULL), *((what, FULL, *scheme) for what in ("machine", "disk") for scheme in SCHEMES)]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        found = dict(zip(parts, pool.map(lambda part: simulate(args.build, *part), parts), strict=True))
    for part in [("placement", FULL), ("degraded", FULL), *(("control", n) for n in SIZES)]:       # these take times, so they run alone
        found[part] = simulate(args.build, *part)
    table = "| what | figure | bound | holds | source |\n|---|---|---|---|---|\n"
    for what, figure, bound, holds, source in figures(found):
        table += f"| {what} | {figure} | {bound} | {'' if holds is None else 'yes' if holds else 'no'} | {source} |\n"
    print(table, end="")
    if args.record:
        with open(os.path.join(ROOT, "docs/reference/benchmarks.md")) as f:
            text = f.read()
        with open(os.path.join(ROOT, "docs/reference/benchmarks.md"), "w") as f:
            f.write(re.sub(r"(?<=<!-- figures: make scale -->\n).*?(?=<!-- end)", lambda _: f"Taken {time.strftime('%Y-%m-%d')}.\n\n{table}", text, flags=re.S))
        with open(os.path.join(ROOT, "docs/reference/scale.svg"), "w") as f:
            f.write(plot(found))


if __name__ == "__main__":
    main()
