// The page of a stream: how it is, its way through the mesh, and who publishes and watches it.

import { addresses } from "./addresses.js";
import { chart, perSecond } from "./chart.js";
import { bitrate, counted, covers, encoded, h, nodePage, picture, sound, watchPath } from "./dom.js";
import { eventList } from "./events.js";
import { at, latest } from "./feed.js";
import { commandButton } from "./operator.js";
import { sessionTable } from "./sessions.js";
import { still } from "./stills.js";
import { panel, tile } from "./table.js";

const TRAFFIC_MS = 15_000;
const LATE_MS = 1000;

export function streamDetails({ nodes }, name) {
  const stream = latest(`api/v1/streams/${encoded(name)}`);
  const events = panel("Events", eventList((event) => event.stream === name));
  if (stream === undefined) return h("h1", {}, name);
  if (stream === null) return [h("h1", {}, name), h("p", { class: "empty" }, "No node has this stream. The page shows it as soon as it is live."), events];
  return [
    h("div", { class: "title" }, h("h1", { class: `dot ${stream.degraded ? "degraded" : stream.state}` }, name), h("span", { class: "faint" }, standing(stream)), h("span", { class: "buttons" }, switches(stream), preload(stream, nodes), h("a", { class: "button primary", href: at(watchPath(name)) }, "Watch"))),
    (stream.warnings ?? []).map((warning) => h("p", { class: "warn" }, warning)),
    h("div", { class: "columns even" }, h("a", { class: "still large", href: at(watchPath(name)), "aria-label": `Watch ${name}` }, still(stream)), h("dl", { class: "tiles" }, tiles(stream))),
    h("div", { class: "columns" }, panel("Way through the mesh", tree(stream)), events),
    panel("Addresses", addresses("play", name, (query) => [["Watch page", at(watchPath(name)) + query], ["HLS", at(`${encoded(name)}.m3u8`) + query], ["RTMP", stream.urls.rtmp + query]])),
    panel("Sessions", sessionTable({ stream: name }, "node")),
  ];
}

function standing({ leader, state, standby, degraded }) {
  if (!leader) return "The publisher is gone; players wait for it.";
  const reserve = standby.length ? `, with a standby at ${standby.join(", ")}` : "";
  const words = state !== "live" ? "Stalled" : degraded ? "Live, but late," : "Live";
  return `${words} on ${leader}${reserve}`;
}

const switches = ({ stream, standby }) =>
  standby.map((node) => commandButton(`Switch to ${node}`, {
    question: `Let the standby at ${node} take over ${stream}?`,
    effect: "Players continue with its next frame.",
    path: `api/v1/streams/${encoded(stream)}/switch?node=${encodeURIComponent(node)}`,
  }));

function preload({ stream, leader }, nodes) {
  const others = nodes.filter((node) => node.status === "alive" && !covers(node, leader)).map(({ name }) => name);
  if (!others.length) return null;
  return commandButton("Preload", {
    question: `Preload ${stream}?`,
    effect: "The node holds the stream for an hour, even without players.",
    path: `api/v1/streams/${encoded(stream)}/preload?duration_s=3600&node=`,
    nodes: others,
  });
}

function tiles({ stream, players, bps, video, audio, fps, keyframe_ms, late_ms }) {
  const traffic = latest(`api/v1/traffic?stream=${encodeURIComponent(stream)}`, TRAFFIC_MS);
  const watching = traffic ? perSecond(traffic, (step) => step.watched_s) : [0, 0];
  const received = traffic ? perSecond(traffic, (step) => step.received * 8) : [0, 0];
  const [[pixels, codec], [heard, coding]] = [picture(video), sound(audio)];
  const rhythm = [codec, fps && `${Math.round(fps * 10) / 10} fps`, keyframe_ms && `a keyframe each ${(keyframe_ms / 1000).toFixed(1)} s`];
  return [
    tile("Players", players, `${Math.round(Math.max(players, ...watching))} at most in the last hour`, chart(watching, "Players in the last hour")),
    tile("Bit rate", bitrate(bps), `from the publisher, ${punctuality(late_ms)}`, chart(received, "Bit rate in the last hour")),
    tile("Video", pixels || codec || "none", rhythm.slice(pixels ? 0 : 1).filter(Boolean).join(", ")),
    tile("Audio", heard || coding || "none", heard ? coding : ""),
  ];
}

const punctuality = (late_ms) => (late_ms >= LATE_MS ? `${(late_ms / 1000).toFixed(1)} s late` : "in time");

// A step of the clock in which several pictures are missing.
const gaps = (fps, gap_ms) => (gap_ms * fps > 3000 ? [`a gap of ${gap_ms} ms`] : []);

// The leader, and below each node those that fetch the stream from it.
function tree({ leader, replicas, players, degraded, late_ms, fps, gap_ms }) {
  const known = (branches) => branches.reduce((total, branch) => total + (branch.players ?? 0) + known(branch.replicas), 0);
  const own = h("li", {}, hop(leader, degraded, [punctuality(late_ms), ...gaps(fps, gap_ms)], players - known(replicas)), branches(replicas));
  return h("ul", { class: "tree" }, leader ? own : replicas.map(branch));
}

const branches = (replicas) => (replicas.length ? h("ul", {}, replicas.map(branch)) : null);

function branch({ node, players, replicas, late_ms, behind_ms, fps, gap_ms, skips, losses, degraded }) {
  const behind = behind_ms >= LATE_MS && `${(behind_ms / 1000).toFixed(1)} s behind the leader`;
  const faults = [behind, ...gaps(fps, gap_ms), skips && counted(skips, "skip"), losses && `${losses} lost`].filter(Boolean);
  return h("li", {}, hop(node, degraded, [punctuality(late_ms), ...faults], players), branches(replicas));
}

// A node on the way: how the stream arrives there, and how many watch.
function hop(node, degraded, quality, players) {
  const kind = degraded ? "bad" : quality.length > 1 ? "warn" : "good";
  const answers = players !== null;
  return h(
    "div",
    { class: "hop" },
    h("a", { href: nodePage(node) }, node),
    h("span", { class: answers ? kind : "warn" }, answers ? quality.join(", ") : "does not answer"),
    h("span", { class: "faint" }, answers ? counted(players, "player") : ""),
  );
}
