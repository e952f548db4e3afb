// The page of a node: its load, its workers, its links to the others, its streams, and its clients.

import { bitrate, counted, covers, h, nodeOf, nodePage, streamPage } from "./dom.js";
import { eventList } from "./events.js";
import { latest } from "./feed.js";
import { commandButton } from "./operator.js";
import { sessionTable } from "./sessions.js";
import { condition, meter, panel, table, tile } from "./table.js";

const LINK_COLUMNS = [
  ["To", ([peer]) => h("a", { href: nodePage(peer) }, peer)],
  ["Round trip", ([, link]) => `${link.rtt_ms.toFixed(1)} ms`, "number"],
  ["Jitter", ([, link]) => `${link.jitter_ms.toFixed(1)} ms`, "number"],
  ["Lost", ([, link]) => `${(link.loss * 100).toFixed(1)} %`, "number"],
  ["Streams from there", ([, link]) => (link.bps ? bitrate(link.bps) : "–"), "number wide"],
];

const WORKER_COLUMNS = [
  ["Worker", (worker) => [h("span", { class: `dot ${condition(worker).kind}` }, worker.name), h("small", {}, condition(worker).words)]],
  ["CPU, of one core", ({ load }) => meter(load.cores)],
  ["Reacts within", ({ load }) => `${load.loop_lag_ms.toFixed(1)} ms`, "number wide"],
  ["Streams", ({ load }) => `${load.streams}`, "number"],
  ["Players", ({ load }) => `${load.players}`, "number"],
];

// The page of a worker is that of its host.
export function nodeDetails({ nodes, streams }, asked) {
  const node = nodeOf(nodes, asked);
  const name = node?.name ?? asked;
  const events = panel("Events", eventList((event) => [event.node, event.previous].some((each) => covers(node ?? { name }, each))));
  if (!node) return [h("h1", {}, name), h("p", { class: "empty" }, "The mesh knows no node of this name."), events];
  const { kind, words } = condition(node);
  const links = Object.entries(node.links).sort();
  return [
    h("div", { class: "title" }, h("h1", { class: `dot ${kind}` }, name), h("span", { class: "faint" }, words || [node.zone, "healthy"].filter(Boolean).join(", ")), h("span", { class: "buttons" }, draining(node), h("a", { class: "button", href: node.urls.http }, "Its own dashboard"))),
    h("dl", { class: "tiles" }, tiles(node.load)),
    node.workers ? panel("Workers", workerTable(node)) : null,
    h("div", { class: "columns even" }, panel("Streams", streamTable(streams, node)), panel("Links", links.length ? table("Links", LINK_COLUMNS, [["", links]]) : h("p", { class: "faint" }, "This is the only node."))),
    h("div", { class: "columns" }, panel("Sessions", sessionTable({ node: name }, "stream")), events),
  ];
}

function draining({ name, status }) {
  const path = `api/v1/nodes/${encodeURIComponent(name)}`;
  if (status === "draining") {
    return commandButton("Accept clients", { question: `Let ${name} accept clients again?`, effect: "New players and publishers may come to it.", path: `${path}/undrain` });
  }
  return commandButton("Drain", { question: `Drain ${name}?`, effect: "It sends its players, publishers and streams to other nodes, and accepts no new ones.", path: `${path}/drain` });
}

function tiles(load) {
  return [
    tile("CPU", `${Math.round(load.cpu * 100)} %`, `reacts within ${load.loop_lag_ms.toFixed(1)} ms`, meter(load.cpu, "")),
    tile("Memory", `${Math.round(load.mem * 100)} %`, "of the machine", meter(load.mem, "")),
    tile("Sent", bitrate(load.tx_bps), load.capacity_bps ? `of ${bitrate(load.capacity_bps)}` : `received ${bitrate(load.rx_bps)}`, load.capacity_bps ? meter(load.tx_bps / load.capacity_bps, "") : null),
    tile("Players", load.players, `${counted(load.streams, "stream")} here, ${load.relays} sent to nodes`),
  ];
}

function workerTable(host) {
  const workers = latest("api/v1/nodes?workers=1")?.nodes.filter(({ name }) => covers(host, name)) ?? [];
  return table("Workers", WORKER_COLUMNS, [["", workers]]);
}

// The streams that a node leads, and those that it fetches from other hosts.
function streamTable(streams, host) {
  const enters = ({ node, supplier }) => covers(host, node) && !covers(host, supplier);
  const role = ({ leader, replicas }) => (covers(host, leader) ? "published here" : replicas.filter(enters).map(({ supplier }) => `from ${supplier ?? "nowhere"}`)[0]);
  const here = streams.filter(role);
  if (!here.length) return h("p", { class: "faint" }, "None.");
  return table("Streams", [
    ["Stream", ({ stream, state }) => h("a", { class: `dot ${state}`, href: streamPage(stream) }, stream)],
    ["Source", role],
    ["Bit rate", ({ bps }) => bitrate(bps), "number"],
  ], [["", here]]);
}
