// Renders /v1/overview. Names and log lines come from clients, so they only ever become text nodes.
"use strict";

const POLL_MS = 500;
const TIMEOUT_MS = 3000;
const FINDINGS_POLL_MS = 5000;
const FINDINGS_TIMEOUT_MS = 10000;
const UNKNOWN = "–";
const SEVERITY = { HEALTH_OK: "ok", HEALTH_WARN: "warn", HEALTH_ERR: "bad", warn: "warn", error: "bad" };

const byId = (id) => document.getElementById(id);
// A time of another day has its date.
const clock = (seconds) => {
  const time = new Date(seconds * 1000);
  const date = time.toDateString() === new Date().toDateString() ? "" : `${time.toLocaleDateString()} `;
  return date + time.toLocaleTimeString([], { hour12: false });
};
const round = (value) => String(Number(value.toPrecision(3)));
const ms = (value) => (value == null ? UNKNOWN : `${round(value)} ms`);
const secondsAsMs = (value) => ms(value == null ? null : value * 1000);

function element(tag, className, ...children) {
  const node = document.createElement(tag);
  if (className) node.className = className;
  node.append(...children);
  return node;
}

// A cell is text, or [text, class].
function table(head, rows, empty) {
  if (rows.length === 0) return element("p", "dim", empty);
  const cell = (value) => (Array.isArray(value) ? element("td", value[1], value[0]) : element("td", "", value));
  const top = head ? [element("tr", "", ...head.map((text) => element("th", "", text)))] : [];
  return element("table", "", ...top, ...rows.map((row) => element("tr", "", ...row.map(cell))));
}

// Leaves unchanged content alone, so that text can be selected.
function show(id, node) {
  if (!byId(id).firstChild?.isEqualNode(node)) byId(id).replaceChildren(node);
}

function tile(id, value, className, note) {
  show(id, element("span", className, value));
  show(`${id}-note`, document.createTextNode(note));
}

function duration(seconds) {
  const units = [[86400, "d"], [3600, "h"], [60, "min"]];
  const [size, unit] = units.find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${Math.max(0, Math.floor(seconds / size))} ${unit}`;
}

function showTiles({ status, overview, backup, time }) {
  const { health, quorum } = status;
  const known = status.ready ? "" : "last known: ";
  const checks = Object.keys(health.checks).filter((code) => !health.muted?.includes(code)).length;
  if (status.ready) {
    tile("health", health.status || UNKNOWN, SEVERITY[health.status], `${checks} failed checks`);
  } else {
    tile("health", "unknown", "dim", `${known}${health.status || UNKNOWN}`);
  }
  const voters = quorum.members.filter((member) => member.rank != null).length;
  if (quorum.leader) {
    const note = `${quorum.names.length} of ${voters} in quorum, epoch ${quorum.election_epoch}`;
    tile("leader", `mon.${quorum.leader}`, quorum.names.length < voters ? "warn" : "", note);
  } else {
    tile("leader", "no quorum", "bad", `this monitor is ${status.state}`);
  }
  const { osds } = overview;
  const note = `${known}${osds.in} in, epoch ${overview.osdmap_epoch}`;
  tile("osds", `${osds.up} of ${osds.total} up`, !status.ready ? "dim" : osds.up < osds.total ? "warn" : "", note);
  const interval = backup?.interval_seconds ?? 0;
  const age = backup?.time == null ? null : time - backup.time;
  const isLate = interval > 0 && (age == null || age > 2 * interval);
  const schedule = interval > 0 ? `every ${duration(interval)}` : "no schedule";
  const className = backup?.error ? "bad" : isLate ? "warn" : "";
  tile("backup", age == null ? "none" : `${duration(age)} ago`, className, backup?.error ?? `of this monitor; ${schedule}`);
}

function role(status, member) {
  if (member.name === status.name) return [status.state, status.ready ? "ok" : "bad"];
  if (member.rank == null) return ["learner", ""];
  if (!status.ready) return ["unknown", "dim"];
  if (member.name === status.quorum.leader) return ["leader", "ok"];
  return member.in_quorum ? ["peon", "ok"] : ["out of quorum", "bad"];
}

function showMembers({ status, overview, history }) {
  const sync = history.samples.findLast((sample) => sample.sync_ms != null)?.sync_ms;
  const rows = status.quorum.members.map((member) => {
    const peer = (member.in_quorum && overview.peers[member.name]) || {};
    const lag = String(peer.lag ?? member.behind ?? UNKNOWN);
    const disk = member.name === status.name ? ms(sync) : UNKNOWN;
    const times = [secondsAsMs(peer.clock_skew), secondsAsMs(peer.round_trip), disk];
    return [`mon.${member.name}`, role(status, member), lag, ...times, [member.addrs, "dim"]];
  });
  show("members", table(["Name", "Role", "Lag", "Clock skew", "Round trip", "Disk sync", "Address"], rows, "No monitors"));
}

function showLinks({ status, overview }) {
  const names = Object.keys(overview.peers);
  const own = overview.peers[status.name]?.reaches ?? {};
  // The report of a monitor that is gone is out of date.
  const isCurrent = (name) => name === status.name || own[name] === true || status.quorum.names.includes(name);
  const link = (from, to) => {
    if (from === to) return "";
    const reaches = isCurrent(from) ? overview.peers[from].reaches[to] : null;
    return reaches == null ? ["?", "dim"] : reaches ? ["yes", "ok"] : ["no", "bad"];
  };
  const rows = names.map((from) => [from, ...names.map((to) => link(from, to))]);
  show("links", table(["from \\ to", ...names], rows, "No monitors"));
}

// Each series is [field of a sample, label, class].
function plot(samples, series, unit) {
  if (samples.length < 2) return element("p", "dim", "Collecting samples");
  const [start, end] = [samples[0].time, samples.at(-1).time];
  const max = Math.max(...series.flatMap(([field]) => samples.map((sample) => sample[field] ?? 0)));
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("viewBox", "-1 -3 102 106");
  svg.setAttribute("preserveAspectRatio", "none");
  for (const [field, , className] of series) {
    const points = samples.filter((sample) => sample[field] != null).map((sample) =>
      `${(100 * (sample.time - start)) / (end - start || 1)} ${100 - (100 * sample[field]) / (max || 1)}`);
    if (points.length === 0) continue;
    const path = svg.appendChild(document.createElementNS(svg.namespaceURI, "path"));
    path.setAttribute("class", className);
    path.setAttribute("d", `M${points[0]}L${points.join("L")}`);
  }
  const legend = series.map(([, label, className]) => element("span", className, label));
  const top = element("div", "axis", element("span", "dim", `max ${round(max)}${unit}`), ...legend);
  const bottom = element("div", "axis dim", element("span", "", clock(start)), element("span", "", clock(end)));
  return element("div", "", top, svg, bottom);
}

function showHistory({ history: { samples, quorums, log } }) {
  const latencies = [["commit_ms", "commit (as leader)", "first"], ["sync_ms", "disk sync", "second"]];
  show("latency", plot(samples, latencies, " ms"));
  show("commits", plot(samples, [["commits_per_second", "", "first"]], "/s"));
  const change = ({ time, epoch, leader, quorum, cause }) => [
    [clock(time), "dim"],
    leader ? [`mon.${leader}`, ""] : ["none", "bad"],
    [leader ? `${cause}; quorum ${quorum.join(", ")} (epoch ${epoch})` : cause, "wrap"],
  ];
  show("elections", table(["Time", "Leader", "Cause"], quorums.toReversed().map(change), "No quorum since this monitor started"));
  const line = (it) => [[clock(it.stamp), "dim"], [it.name, "dim"], [it.message, `wrap ${SEVERITY[it.priority] ?? ""}`]];
  show("log", table(null, log.toReversed().map(line), "No entries since this monitor started"));
}

// Shows content that is no longer updated without colours, and says why.
function showUnlessStale(id, node, reason) {
  show(id, reason ? element("div", "", element("p", "warn", `Last known: ${reason}`), element("div", "outdated", node)) : node);
}

function size(bytes) {
  const power = Math.floor(Math.log2(bytes || 1) / 10);
  return `${round(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][power]}`;
}

function showChecks({ status, severities, details, pgmap, overview }) {
  const stale = status.ready ? "" : "this monitor has no quorum";
  const isMuted = (code) => status.health.muted?.includes(code);
  const rank = ([code]) => (isMuted(code) ? 2 : Number(severities[code] !== "HEALTH_ERR"));
  const checks = Object.entries(status.health.checks).toSorted((a, b) => rank(a) - rank(b)).map(([code, text]) => isMuted(code) ?
    [[code, "dim"], [`muted: ${text}`, "dim wrap"]] :
    [[code, SEVERITY[severities[code]]], [element("div", "", text, ...(details[code] ?? []).map((line) => element("p", "dim", line))), "wrap"]]);
  showUnlessStale("checks", table(null, checks, "No failed checks"), stale);
  const pgs = Object.entries(overview.pgs_by_state).map(([state, count]) =>
    [`${count} PGs`, [state, `wrap ${state.startsWith("active+clean") ? "ok" : state.startsWith("active") ? "warn" : "bad"}`]]);
  const usage = `${size(pgmap.bytes_used)} of ${size(pgmap.bytes_total)} used, ${size(pgmap.bytes_available)} available`;
  const data = pgmap.bytes_total ? [["Raw capacity", [usage, "wrap"]], ...pgs] : pgs;
  showUnlessStale("data", table(null, data, "No PGs"), stale || (overview.has_manager ? "" : "no manager is available"));
  const daemons = overview.daemons.map(([name, state]) =>
    [name, [state, `wrap ${/^(up:)?active/.test(state) ? "ok" : /^(up:)?standby/.test(state) ? "" : "warn"}`]]);
  showUnlessStale("daemons", table(null, daemons, "No manager and no MDS"), stale);
  const hosts = overview.hosts.toSorted((a, b) => b.obstacles.length - a.obstacles.length).map(({ ip, name, obstacles }) =>
    [ip, name ?? "", obstacles.length ? [`slow: ${obstacles.join("; ")}`, "wrap warn"] : ["fast", "ok"]]);
  showUnlessStale("hosts", table(["Address", "Host", "Failover if it died now"], hosts, ""), stale);
  byId("failover").hidden = hosts.length === 0;
}

function banner(text) {
  byId("banner").hidden = !text;
  byId("banner").textContent = text;
  byId("main").classList.toggle("stale", Boolean(text));
}

let nextFindings = 0;
// The monitor connects to its peers for this, which can take seconds.
async function refreshFindings(headers) {
  if (performance.now() < nextFindings) return;
  nextFindings = Infinity;
  const request = fetch("v1/doctor", { headers, cache: "no-store", signal: AbortSignal.timeout(FINDINGS_TIMEOUT_MS) });
  const findings = await request.then((response) => (response.ok ? response.json() : [])).catch(() => []);
  const row = (it) => [[`mon.${it.monitor}`, "bad"], [element("div", "", it.detail, element("p", "dim", it.remedy)), "wrap"]];
  show("findings", table(null, findings.map(row), ""));
  byId("doctor").hidden = findings.length === 0;
  nextFindings = performance.now() + FINDINGS_POLL_MS;
}

// Returns false when a token is needed.
async function refresh() {
  const token = sessionStorage.getItem("token");
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  const response = await fetch("v1/overview", { headers, cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
  const data = await response.json();
  const isRejected = response.status === 401 || response.status === 403;
  byId("login").hidden = !isRejected;
  if (isRejected) {
    byId("main").hidden = true;
    banner(token ? "The monitor rejected the token." : "");
    return false;
  }
  if (!response.ok) throw new Error(data.detail);
  const { status } = data;
  document.title = `mon.${status.name} · moncluster`;
  show("identity", document.createTextNode(`as seen by mon.${status.name} · cluster ${status.fsid} · version ${status.version}`));
  [showTiles, showMembers, showLinks, showHistory, showChecks].forEach((part) => part(data));
  refreshFindings(headers);
  byId("main").hidden = false;
  banner("");
  return true;
}

let timer;
async function poll() {
  let goesOn = true;
  try {
    if (!document.hidden) goesOn = await refresh();
  } catch (error) {
    banner(`This monitor does not respond (${error.message}). Open /ui on another one.`);
  }
  clearTimeout(timer);
  if (goesOn) timer = setTimeout(poll, POLL_MS);
}

function start(token) {
  // A header cannot carry other characters, and would look like a monitor that does not respond.
  if (token) sessionStorage.setItem("token", token.trim().replace(/[^ -~]/g, "?"));
  poll();
}

// Browsers do not send the fragment to the server.
function startFromAddress() {
  const token = location.hash.match(/^#token=(.+)/)?.[1];
  if (token) window.history.replaceState(null, "", location.pathname);
  start(token && decodeURIComponent(token));
}

byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  start(byId("token").value);
  byId("token").value = "";
});
window.addEventListener("hashchange", startFromAddress);
startFromAddress();
