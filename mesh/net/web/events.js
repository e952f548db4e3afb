// What has happened in the mesh lately, in words.

import { h, nodePage, streamPage } from "./dom.js";
import { answer } from "./feed.js";

const KEPT = 500;
const SAME_MS = 1000;
const node = ({ node }) => h("a", { href: nodePage(node) }, node);
const stream = ({ stream }) => h("a", { href: streamPage(stream) }, stream);
const HAPPENED = {
  joined: (event) => [node(event), " joined"],
  draining: (event) => [node(event), " is draining"],
  left: (event) => [node(event), " left"],
  lost: (event) => [node(event), " was lost"],
  isolated: (event) => [node(event), " was cut off from the others"],
  reconnected: (event) => [node(event), " reaches the others again"],
  published: (event) => [stream(event), " went live on ", node(event)],
  moved: (event) => [stream(event), ` moved from ${event.previous} to `, node(event)],
  stalled: (event) => [stream(event), " has stalled"],
  degraded: (event) => [stream(event), " is late on ", node(event)],
  recovered: (event) => [stream(event), " has recovered on ", node(event)],
  unpublished: (event) => [stream(event), " ended"],
  ordered: (event) => [`${event.address ?? "An operator"} ordered: ${event.detail}`, event.stream ? [", for ", stream(event)] : null],
};

let events = [];

// Ask for the events since the last one.
export async function news() {
  const after = events.length ? `&after=${events[0].id}` : "";
  const lines = (await answer(`api/v1/events?follow=0${after}`)).split("\n").filter((line) => line.startsWith("data: "));
  const added = lines.map((line) => JSON.parse(line.slice(6))).filter((event) => !events.some((known) => same(known, event)));
  events = [...added.reverse(), ...events].slice(0, KEPT);
}

// Each node and worker gives an event its own id and time, so another one may repeat what the last one has told.
function same(one, other) {
  const content = (event) => JSON.stringify({ ...event, id: null, time: null });
  return Math.abs(Date.parse(one.time) - Date.parse(other.time)) < SAME_MS && content(one) === content(other);
}

// The newest events that fit, as a list.
export function eventList(fits = () => true, most = 8) {
  const found = events.filter(fits).slice(0, most);
  if (!found.length) return h("p", { class: "faint" }, "Nothing yet.");
  const time = (event) => h("time", { datetime: event.time }, new Date(event.time).toLocaleTimeString([], { timeStyle: "short" }));
  const words = (event) => h("span", {}, HAPPENED[event.event]?.(event) ?? event.event);
  return h("ul", { class: "events" }, found.map((event) => h("li", { class: `dot ${event.event}` }, words(event), time(event))));
}
