// Tables, and the parts that several pages show in the same way.

import { bitrate, h, svg } from "./dom.js";

// Each column has a title, a function that shows a row, and classes; those that are `wide` are left out on a phone.
// Each group has its rows, below its heading if it has one.
export function table(label, columns, groups) {
  const cell = (tag, content, kind) => h(tag, { class: kind }, content);
  const line = (row) => h("tr", {}, columns.map(([, show, kind]) => cell("td", show(row), kind)));
  const titles = columns.map(([title, , kind]) => h("th", { class: kind, scope: "col" }, title));
  const heading = (text) => h("tr", { class: "group" }, h("th", { colspan: columns.length, scope: "rowgroup" }, text));
  const bodies = groups.map(([text, rows]) => h("tbody", {}, text ? heading(text) : null, rows.map(line)));
  return h("div", { class: "scroll" }, h("table", { "aria-label": label }, h("thead", {}, h("tr", {}, titles)), bodies));
}

// A share from 0 to 1 as a bar with words.
export function meter(share, text = `${Math.round(share * 100)} %`) {
  const bounded = Math.min(1, Math.max(0, share));
  const bar = svg("svg", { "aria-hidden": "true" }, svg("rect", { width: `${(bounded * 100).toFixed(1)}%`, height: "100%" }));
  return h("span", { class: bounded > 0.85 ? "meter high" : "meter" }, bar, text);
}

// What a node sends, beside what it can send if that is known.
export const sending = ({ tx_bps, capacity_bps }) => (capacity_bps ? meter(tx_bps / capacity_bps, bitrate(tx_bps)) : bitrate(tx_bps));

// A part of a page with its heading.
export function panel(title, content, kind = "") {
  return h("section", { class: `panel ${kind}` }, h("h2", {}, title), content);
}

// A large number with its name, a remark and maybe a picture.
export function tile(title, value, remark, picture = null) {
  const [, number, unit] = /^(\S+)(.*)$/.exec(value);
  return h(
    "div",
    { class: "tile" },
    h("dt", {}, title),
    h("dd", {}, h("b", {}, number), unit),
    h("dd", { class: "remark" }, remark),
    picture && h("dd", { class: "picture" }, picture),
  );
}

// How a node is, in a word, and in a class that gives it a colour.
export function condition(node) {
  if (node.status !== "alive") return { kind: node.status, words: { dead: "lost", suspect: "does not answer" }[node.status] ?? node.status };
  return node.load.ill ? { kind: "ill", words: node.load.ill } : { kind: "alive", words: "" };
}
