// The overview: the figures of the mesh, its streams, a picture of its nodes, and what has happened.

import { addresses } from "./addresses.js";
import { chart, perSecond } from "./chart.js";
import { bitrate, counted, h, nodePage, picture, sound, streamPage, watchPath } from "./dom.js";
import { eventList } from "./events.js";
import { at, latest, nearest } from "./feed.js";
import { still } from "./stills.js";
import { condition, meter, panel, sending, table, tile } from "./table.js";
import { hopsOf, topology } from "./topology.js";

const TRAFFIC_MS = 15_000;
const MAX_CARDS = 12; // more would push the mesh and the events out of sight
const MAX_DOTS = 36;
const ENCODING = '-map "0:V:0?" -map "0:a:0?" -vf format=yuv420p,crop -c:v libx264 -preset veryfast -tune zerolatency -force_key_frames "expr:gte(t,n_forced*2)" -c:a aac -ac 2 -ar 48000';
const LEGEND = "The number in a circle counts the node's players. The ring shows its CPU, and is red above 85 %.";

const byName = new Intl.Collator("en", { numeric: true }).compare; // cam2 before cam10

const NODE_COLUMNS = [
  ["Node", (node) => nodeName(node)],
  ["CPU", (node) => meter(node.load.cpu)],
  ["Memory", (node) => meter(node.load.mem), "wide"],
  ["Out", (node) => sending(node.load)],
  ["In", (node) => bitrate(node.load.rx_bps), "wide"],
  ["Streams", (node) => `${node.load.streams}`, "number wide"],
  ["Sent to nodes", (node) => `${node.load.relays}`, "number wide"],
  ["Players", (node) => `${node.load.players}`, "number"],
];

export function overview({ nodes, streams, filter }) {
  const traffic = latest("api/v1/traffic", TRAFFIC_MS);
  const fits = (...texts) => texts.some((text) => text.toLowerCase().includes(filter.trim().toLowerCase()));
  const found = streams.filter(({ stream }) => fits(stream));
  const present = nodes.filter((node) => node.status !== "left");
  const figures = h("dl", { class: "tiles" }, tiles(present, streams, traffic));
  const events = panel("Events", eventList());
  return [
    h("h1", { class: "hidden" }, "Overview"),
    streams.length ? [figures, panel("Streams", cards(found), "plain")] : [firstSteps(nodes), figures],
    present.length > 1 ? h("div", { class: "columns" }, mesh(present, streams), events) : events,
    panel("Nodes", table("Nodes", NODE_COLUMNS, byZone(nodes.filter((node) => fits(node.name, node.zone))))),
  ];
}

const mesh = (nodes, streams) => panel("Mesh", [topology(nodes, hopsOf(streams, nodes)), h("small", {}, LEGEND)], "mesh");

function tiles(nodes, streams, traffic) {
  const alive = nodes.filter((node) => node.status === "alive");
  const sum = (pick) => alive.reduce((total, node) => total + pick(node.load), 0);
  const past = (pick) => (traffic ? perSecond(traffic, pick) : [0, 0]);
  const [watching, sent] = [past((step) => step.watched_s), past((step) => (step.sent + step.relayed) * 8)];
  const troubled = nodes.filter((node) => condition(node).kind !== "alive").length;
  const unwell = streams.filter((stream) => health(stream) !== "live").length;
  const players = sum((load) => load.players);
  return [
    tile("Players", players.toLocaleString("en"), `${Math.round(Math.max(players, ...watching))} at most in the last hour`, chart(watching, "Players in the last hour")),
    tile("Sent", bitrate(sum((load) => load.tx_bps)), "by the hosts, not only media", chart(sent, "Bit rate of media in the last hour")),
    tile("Streams", streams.length, unwell ? `${unwell} with problems` : streams.length ? "all live" : "nothing is live", dots(streams, health)),
    tile("Nodes", nodes.length, troubled ? `${troubled} with problems` : "all healthy", dots(nodes, (node) => condition(node).kind)),
  ];
}

const health = ({ state, degraded }) => (state === "live" && degraded ? "late" : state);

const well = (kind) => ["live", "alive"].includes(kind);

// One dot for each, those with problems first, so that a single bad one is seen from afar.
const dots = (list, kind) => h("div", { class: "dots", "aria-hidden": "true" }, list.map(kind).sort((one, other) => well(one) - well(other)).slice(0, MAX_DOTS).map((each) => h("i", { class: `dot ${each}` })));

// The streams with problems and the busiest ones, by name.
function cards(streams) {
  const busiest = [...streams].sort((one, other) => well(health(one)) - well(health(other)) || other.players - one.players).slice(0, MAX_CARDS);
  const shown = busiest.sort((one, other) => byName(one.stream, other.stream));
  const more = streams.length - shown.length;
  return [
    h("ul", { class: "cards" }, shown.map(card)),
    streams.length ? null : h("p", { class: "faint" }, "No stream has such a name."),
    more ? h("p", { class: "faint" }, `Streams with problems and the busiest ones; type above to find the ${more.toLocaleString("en")} others.`) : null,
  ];
}

function card(stream) {
  const { stream: name, leader, video, audio, bps, players } = stream;
  const about = [leader ?? "no publisher", video ? picture(video)[0] : sound(audio)[0], stream.warnings?.length ? "not for all players" : bitrate(bps)].filter(Boolean);
  return h(
    "li",
    { class: "card" },
    h("div", { class: "still" }, still(stream), health(stream) === "live" ? null : h("span", { class: "badge" }, health(stream))),
    h("h3", {}, h("a", { href: streamPage(name) }, name)),
    h("p", stream.warnings?.length ? { class: "warn", title: stream.warnings.join(" ") } : { class: "faint" }, about.join(" · ")),
    h("span", { class: "viewers", title: counted(players, "player") }, `${players}`),
    h("a", { class: "play", href: at(watchPath(name)), "aria-label": `Watch ${name}` }),
  );
}

// How to publish a first stream.
function firstSteps(nodes) {
  const server = `${nearest(nodes).urls.rtmp}/live`;
  return h(
    "div",
    { class: "empty" },
    h("p", {}, h("b", {}, "Nothing is live yet."), " Publish a stream to any node: with OBS (Settings, Stream, Custom), or with ffmpeg."),
    addresses("publish", "live/demo", (query) => [
      ["OBS server", server],
      ["OBS stream key", `demo${query}`],
      ["A file", `ffmpeg -re -i FILE ${ENCODING} -f flv "${server}/demo${query}"`],
      ["A test picture", `ffmpeg -re -f lavfi -i testsrc2=size=1280x720 ${ENCODING} -f flv "${server}/demo${query}"`],
    ]),
  );
}

function nodeName(node) {
  const { kind, words } = condition(node);
  const name = h("a", { class: `dot ${kind}`, href: nodePage(node.name) }, node.name);
  return [name, words && h("small", {}, words)];
}

// The nodes of each zone, below what they do together; no headings where nobody has named a zone.
function byZone(nodes) {
  const zones = [...new Set(nodes.map((node) => node.zone))].sort();
  return zones.map((zone) => {
    const inside = nodes.filter((node) => node.zone === zone);
    const alive = inside.filter((node) => node.status === "alive");
    const sum = (pick) => alive.reduce((total, { load }) => total + pick(load), 0);
    const together = [counted(sum((load) => load.players), "player"), bitrate(sum((load) => load.tx_bps))];
    return [zones.join("") && [zone || "No zone", h("small", {}, together.join(" · "))], inside];
  });
}
