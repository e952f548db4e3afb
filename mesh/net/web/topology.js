// The picture of the mesh: a field for each zone, with its nodes, and the streams between them.

import { bitrate, nodeOf, nodePage, svg } from "./dom.js";

const [SCREEN, PHONE] = [[720, 330], [400, 440]]; // the size of the picture
const GAP = 10; // between fields
const MAX_NAMED = 8; // names of more nodes in a field would cover each other
const [SMALLEST, LARGEST] = [3, 22]; // radius of a node
const [NAME_WIDE, NAME_HIGH] = [44, 68]; // between a node's centre and the edge of its field

const order = (one, other) => (one < other ? -1 : one > other ? 1 : 0);

// As many fields of one size as there are zones, in rows.
function fields(zones, [width, height]) {
  const rows = Math.ceil(zones.length / Math.max(1, Math.round(Math.sqrt((zones.length * width) / height))));
  const columns = Math.ceil(zones.length / rows);
  const [wide, high] = [(width + GAP) / columns - GAP, (height + GAP) / rows - GAP];
  return zones.map((zone, at) => ({ zone, x: (at % columns) * (wide + GAP), y: Math.floor(at / columns) * (high + GAP), wide, high }));
}

// Where the nodes of a field are: on a ring, or evenly over all of it if there are many.
function places(nodes, { x, y, wide, high }) {
  const count = nodes.length;
  const radius = Math.max(SMALLEST, Math.min(LARGEST, 0.22 * Math.sqrt((wide * high) / count)));
  const named = count <= MAX_NAMED && (wide * high) / count > 12_000;
  const [across, down] = named ? [wide / 2 - 1.5 * NAME_WIDE, high / 2 - NAME_HIGH] : [wide / 2 - 2 * radius, high / 2 - 2 * radius];
  const first = count === 2 && wide > 1.3 * high ? Math.PI : -Math.PI / 2;
  return nodes.map(({ name }, at) => {
    const far = named ? Math.min(1, count - 1) : Math.sqrt((at + 0.5) / count);
    const angle = named ? first + (2 * Math.PI * at) / count : at * 2.39996; // the golden angle
    const place = { x: x + wide / 2 + far * across * Math.cos(angle), y: y + high / 2 + far * down * Math.sin(angle) };
    return [name, { ...place, radius, named, above: named && count > 1 && Math.sin(angle) < -0.01 }];
  });
}

// What goes from node to node, all streams together, without what stays within a host.
export function hopsOf(streams, nodes) {
  const found = new Map();
  for (const { bps, replicas } of streams) {
    for (const { supplier, node } of replicas) {
      const [from, to] = [nodeOf(nodes, supplier), nodeOf(nodes, node)];
      if (!from || !to || from === to) continue;
      const key = JSON.stringify([from.name, to.name]);
      found.set(key, (found.get(key) ?? 0) + bps);
    }
  }
  return [...found].map(([key, bps]) => [...JSON.parse(key), bps]);
}

// A curve that keeps to the right of the straight line, so that there is room for the way back.
function curve(from, to) {
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const [x, y] = [(from.x + to.x) / 2 - dy * 0.12, (from.y + to.y) / 2 + dx * 0.12];
  const [start, middle, end] = [from, { x, y }, to].map((at) => `${at.x.toFixed(1)} ${at.y.toFixed(1)}`);
  return `M${start} Q${middle} ${end}`;
}

// A node with the number of its players, inside a ring that shows its CPU.
function circle({ name, status, load }, { x, y, radius, named, above }) {
  const percent = Math.round(load.cpu * 100);
  const at = { cx: x.toFixed(1), cy: y.toFixed(1), r: radius.toFixed(1) };
  const arc = { pathLength: 100, "stroke-dasharray": `${percent} 100`, transform: `rotate(-90 ${at.cx} ${at.cy})` };
  const text = (dy, words, kind) => svg("text", { x: at.cx, y: (y + dy).toFixed(1), class: kind }, words);
  return svg(
    "a",
    { href: nodePage(name), class: `node ${status}${load.ill ? " ill" : ""}` },
    svg("title", {}, `${name}: ${status}, ${load.players} players, CPU ${percent} %`),
    svg("circle", at),
    svg("circle", { ...at, ...arc, class: load.cpu > 0.85 ? "cpu high" : "cpu" }),
    radius > 14 ? text(5, `${load.players}`, "players") : null,
    named ? text(above ? -radius - 24 : radius + 18, name) : null,
    named ? text(above ? -radius - 9 : radius + 33, bitrate(load.tx_bps), "rate") : null,
  );
}

// The nodes, and these hops between them: from, to, and bits per second.
export function topology(nodes, hops) {
  const size = innerWidth > 640 ? SCREEN : PHONE;
  const sorted = [...nodes].sort((one, other) => order(one.name, other.name));
  const zones = fields([...new Set(nodes.map((node) => node.zone))].sort(order), size);
  const found = new Map(zones.flatMap((field) => places(sorted.filter((node) => node.zone === field.zone), field)));
  const grounds = zones.length < 2 ? [] : zones.map(({ zone, x, y, wide, high }) => [
    svg("rect", { class: "zone", x, y, width: wide, height: high, rx: 10 }),
    svg("text", { class: "zone", x: x + 12, y: y + 22 }, zone || "no zone"),
  ]);
  const lines = hops.map(([from, to, bps]) => {
    const width = (1 + Math.log10(1 + bps / 2e5)).toFixed(1);
    return svg("path", { class: "hop", d: curve(found.get(from), found.get(to)), "stroke-width": width });
  });
  const frame = { class: "topology", viewBox: `0 0 ${size.join(" ")}`, role: "group", "aria-label": "Nodes, and the streams between them" };
  return svg("svg", frame, grounds, lines, sorted.map((node) => circle(node, found.get(node.name))));
}
