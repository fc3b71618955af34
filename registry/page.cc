#include "registry/page.h"

namespace skua::registry {

const char* const kPage = R"html(<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>SkuaFS</title>
<link rel="icon" href="data:,">
<style>
:root { color-scheme: light dark; --back: #f5f6f8; --card: #fff; --text: #1b1f24; --dim: #5d6672; --line: #dde1e6;
        --good: #1a7f37; --warn: #9a6700; --bad: #cf222e; --read: #0969da; --write: #8250df; }
@media (prefers-color-scheme: dark) {
  :root { --back: #0f1216; --card: #1a1f26; --text: #e6e9ed; --dim: #98a2ae; --line: #303843;
          --good: #3fb950; --warn: #d29922; --bad: #ff7b72; --read: #58a6ff; --write: #bc8cff; } }
* { box-sizing: border-box; }
body { margin: 0 auto; padding: 1rem; max-width: 76rem; background: var(--back); color: var(--text);
       font: 15px/1.45 system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { margin: 0; font-size: 1.6rem; }
h2 { margin: 1.6rem 0 .5rem; font-size: 1.05rem; }
ul { margin: .5rem 0 0; padding-left: 1.2rem; }
.dim { color: var(--dim); }
.good { color: var(--good); } .warn { color: var(--warn); } .bad { color: var(--bad); }
.card { background: var(--card); border: 1px solid var(--line); border-radius: .5rem; padding: .6rem .8rem; min-width: 0; }
#health { border-left: .4rem solid var(--dim); }
#health.good { border-left-color: var(--good); } #health.warn { border-left-color: var(--warn); }
#health.bad { border-left-color: var(--bad); }
#troubles { color: var(--text); }
#seen { color: var(--dim); margin-top: .5rem; }
.cards { display: grid; gap: .6rem; grid-template-columns: repeat(auto-fill, minmax(8.5rem, 1fr)); }
.cards .card { display: flex; flex-direction: column; }
#summary { margin-top: .6rem; grid-template-columns: repeat(2, 1fr); }
@media (min-width: 48rem) { #summary { grid-template-columns: repeat(4, 1fr); } }
.wide { grid-template-columns: repeat(auto-fill, minmax(17rem, 1fr)); }
.figure { font-size: 1.25rem; font-weight: 600; font-variant-numeric: tabular-nums; }
.small { font-size: .85rem; font-variant-numeric: tabular-nums; }
.row { display: flex; justify-content: space-between; gap: .6rem; }
.bar { height: .45rem; margin: .35rem 0; border-radius: .25rem; background: var(--line); overflow: hidden; }
.bar div { height: 100%; background: var(--read); }
.bar .full { background: var(--bad); }
svg { display: block; width: 100%; height: 2.2rem; margin-top: auto; padding-top: .3rem; border-bottom: 1px solid var(--line); }
polyline { fill: none; stroke-width: 1.5; vector-effect: non-scaling-stroke; }
.read { stroke: var(--read); } .write { stroke: var(--write); }
.old { opacity: .5; }
</style>
</head>
<body>
<main>
<section id="health" class="card" aria-live="polite"><h1 id="state">…</h1><ul id="troubles"></ul><div id="seen" class="small"></div></section>
<div id="all">
<section id="summary" class="cards"></section>
<h2>Machines</h2><section id="machines" class="cards wide"></section>
<h2>Disks</h2><section id="disks" class="cards wide"></section>
<h2>Metadata groups</h2><section id="groups" class="cards"></section>
</div>
<noscript>This page needs JavaScript. `skua status` says the same in a terminal.</noscript>
</main>
<script>
"use strict";
const kEvery = 2000, kPoints = 150, kMostShown = 300;
const series = new Map();  // by chart: its last values
let before = null;          // the last answer, for rates
let heard = 0;              // when it came

const byId = id => document.getElementById(id);
// Texts are texts, whatever they contain.
function text(kind, words, tag = "div") {
  const e = document.createElement(tag);
  e.className = kind;
  e.textContent = words;
  return e;
}
function box(kind, ...inside) {
  const e = document.createElement("div");
  e.className = kind;
  e.append(...inside.filter(x => x instanceof Node));
  return e;
}
const row = (left, right, kind = "") => box("row", text("", left, "span"), text(kind, right, "span"));

function bytes(n) {
  let unit = 0;
  for (; n >= 1024 && unit < 6; unit++) n /= 1024;
  return (unit && n < 10 ? n.toFixed(1) : Math.round(n)) + " " + ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][unit];
}
function span(seconds) {
  if (seconds < 90) return Math.round(seconds) + " s";
  return seconds < 5400 ? Math.round(seconds / 60) + " minutes" : Math.round(seconds / 3600) + " hours";
}
function remember(name, value) {
  const values = series.get(name) || [];
  values.push(value);
  if (values.length > kPoints) values.shift();
  series.set(name, values);
}
// Lines of [name, kind] with one scale; the newest value is on the right.
function chart(label, ...lines) {
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("viewBox", `0 0 ${kPoints - 1} 32`);
  svg.setAttribute("preserveAspectRatio", "none");
  svg.setAttribute("role", "img");
  svg.setAttribute("aria-label", label + ", the last five minutes");
  const most = Math.max(1, ...lines.flatMap(([name]) => series.get(name) || []));
  for (const [name, kind] of lines) {
    const values = series.get(name) || [];
    const line = document.createElementNS("http://www.w3.org/2000/svg", "polyline");
    line.setAttribute("class", kind);
    line.setAttribute("points", values.map((v, i) => `${kPoints - values.length + i},${31 - 29 * v / most}`).join(" "));
    svg.append(line);
  }
  return svg;
}
function bar(part) {
  const filled = box(part > 0.9 ? "full" : "");
  filled.style.width = Math.min(100, 100 * part) + "%";
  return box("bar", filled);
}

// Per second; a counter that has become smaller belongs to a server that has started again.
function rates(now) {
  const seconds = before ? (now.at_ms - before.at_ms) / 1000 : 0;
  const rate = (a, b) => seconds > 0 && a !== undefined && b !== undefined && a >= b ? (a - b) / seconds : 0;
  const was = new Map((before ? before.disks : []).map(d => [d.id, d]));
  const wasServer = new Map((before ? before.machines : []).flatMap(m => m.servers).map(s => [s.name, s.operations]));
  let read = 0, write = 0, operations = 0;
  const machines = new Map();
  const machineOf = new Map(now.machines.flatMap(m => m.servers.map(s => [s.name, m.name])));
  for (const d of now.disks) {
    const old = was.get(d.id) || {};
    d.read = rate(d.read_bytes, old.read_bytes);
    d.write = rate(d.written_bytes, old.written_bytes);
    read += d.read;
    write += d.write;
    const sum = machines.get(machineOf.get(d.server)) || { read: 0, write: 0 };
    sum.read += d.read;
    sum.write += d.write;
    machines.set(machineOf.get(d.server), sum);
  }
  for (const s of now.machines.flatMap(m => m.servers)) operations += rate(s.operations, wasServer.get(s.name));
  if (seconds > 0) {
    remember("read", read);
    remember("write", write);
    remember("operations", operations);
    if (now.repair) remember("repair", now.repair.spans);
    for (const d of now.disks) remember("read " + d.id, d.read), remember("write " + d.id, d.write);
    for (const [name, sum] of machines) remember("read of " + name, sum.read), remember("write of " + name, sum.write);
  }
  return { read, write, operations, machines };
}
const flow = r => `read ${bytes(r.read)}/s, write ${bytes(r.write)}/s`;

// Those with trouble come first, and long lists end early.
function fill(place, items, troubled, card) {
  const sorted = [...items.filter(troubled), ...items.filter(i => !troubled(i))];
  const cards = sorted.slice(0, kMostShown).map(card);
  if (sorted.length > kMostShown) cards.push(text("card dim", `and ${sorted.length - kMostShown} more`));
  byId(place).replaceChildren(...cards);
}

function showHealth(now) {
  const kind = { healthy: "good", degraded: "warn" }[now.health] || "bad";
  byId("health").className = "card " + kind;
  byId("state").textContent = now.health === "healthy" ? "Healthy" : now.health === "degraded" ? "Degraded" : "NOT HEALTHY";
  document.title = (now.health === "healthy" ? "" : "⚠ ") + "SkuaFS " + now.health;
  byId("troubles").replaceChildren(...now.troubles.slice(0, 50).map(t => text("", t, "li")));
  if (now.troubles.length > 50) byId("troubles").append(text("dim", `and ${now.troubles.length - 50} more`, "li"));
}
function showSeen(words) { byId("seen").textContent = words; }

function show(now) {
  showHealth(now);
  byId("all").className = now.disks ? "" : "old";
  if (!now.disks) return;  // the registry has no leader: what was shown stays, and is marked as old
  const r = rates(now), up = list => list.filter(x => x.up).length;
  const servers = now.machines.flatMap(m => m.servers), space = now.space;
  const led = now.groups.filter(g => g.leader && g.there >= g.wanted).length;
  const count = (name, good, all) => box("card", text("dim small", name), text("figure " + (good < all ? "warn" : ""), `${good} of ${all}`));
  const work = now.repair;
  const repair = !work ? "unknown" : work.spans ? `${work.complete ? "" : "at least "}${work.spans} parts` : work.state;
  const left = work && work.seconds_left ? `, ${span(work.seconds_left)} left` : "";
  byId("summary").replaceChildren(
    count("Servers up", up(servers), servers.length),
    count("Disks up", up(now.disks), now.disks.length),
    count("Groups complete", led, now.groups.length),
    box("card", text("dim small", "Space used"), text("figure", bytes(space.used)), bar(space.used / Math.max(1, space.capacity)),
        text("small dim", `${bytes(space.free)} free of ${bytes(space.capacity)}`)),
    box("card", text("dim small", "Repair"), text("figure", repair),
        text("small dim", work && work.spans ? bytes(work.bytes_per_s) + "/s" + left : ""),
        text("small dim", work ? work.why : "Not all shards answer."), chart("Parts of files to repair", ["repair", "write"])),
    box("card", text("dim small", "Read from disks"), text("figure", bytes(r.read) + "/s"), chart("Bytes read", ["read", "read"])),
    box("card", text("dim small", "Written to disks"), text("figure", bytes(r.write) + "/s"), chart("Bytes written", ["write", "write"])),
    box("card", text("dim small", "Requests"), text("figure", Math.round(r.operations) + "/s"), chart("Requests", ["operations", "read"])));
  fill("machines", now.machines, m => m.servers.some(s => !s.up), m => {
    const sum = r.machines.get(m.name);
    const down = m.servers.filter(s => !s.up);
    return box("card", row(m.name, down.length ? `${down.length} of ${m.servers.length} servers away` : "up", down.length ? "bad" : "good"),
               text("small dim", m.servers.map(s => s.name + (s.up ? "" : " (away)")).join(", ")),
               sum && text("small", flow(sum)), sum && chart("Throughput", ["read of " + m.name, "read"], ["write of " + m.name, "write"]));
  });
  fill("disks", now.disks, d => !d.up || d.state !== "up", d => {
    const state = d.drained ? "emptied" : d.up ? d.state : d.state === "up" ? "does not answer" : d.state + ", does not answer";
    return box("card", row(`${d.server}, disk ${d.id}`, state, !d.up || d.state === "dead" ? "bad" : d.state === "up" ? "good" : "warn"),
               d.drained && text("small", `A file may still be being written to it. Take it out once "skua admin remove ${d.id}" has succeeded.`),
               text("small dim", d.folder || ""), d.used !== undefined && bar(d.used / Math.max(1, d.capacity)),
               text("small dim", `${bytes(d.used || 0)} of ${bytes(d.capacity)}${d.errors ? `, ${d.errors} errors` : ""}`),
               d.up && text("small", flow(d)), chart("Throughput", ["read " + d.id, "read"], ["write " + d.id, "write"]));
  });
  fill("groups", now.groups, g => !g.leader || g.there < g.wanted, g =>
    box("card", row(g.name, `${g.there} of ${g.wanted}`, g.leader && g.there >= g.wanted ? "good" : "bad"),
        text("small dim", g.leader ? `${g.leader} leads` : "no leader")));
  before = now;
}

async function look() {
  try {
    const answer = await fetch("overview.json", { signal: AbortSignal.timeout(8000) });
    if (!answer.ok) throw new Error(answer.status);
    const now = await answer.json();
    if (!before || now.at_ms !== before.at_ms) show(now);
    heard = Date.now();
    showSeen(`${now.cluster ? `Cluster ${now.cluster}, ` : ""}as of ${new Date().toLocaleTimeString()}`);
  } catch (error) {
    byId("all").className = "old";
    byId("health").className = "card bad";
    byId("state").textContent = "No answer";
    byId("troubles").replaceChildren(text("", `The registry server at ${location.host} does not answer. Other registry servers have this page, too.`, "li"));
    showSeen(heard ? `Below is the state of ${span((Date.now() - heard) / 1000)} ago.` : "");
    before = null;
  }
  setTimeout(look, document.hidden ? 5 * kEvery : kEvery);
}
look();
</script>
</body>
</html>
)html";

} // namespace skua::registry
