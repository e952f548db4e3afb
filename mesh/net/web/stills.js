// Small pictures of the streams: their newest keyframes, renewed now and then.

import { encoded, h } from "./dom.js";
import { at } from "./feed.js";
import { isAdmin, streamToken } from "./operator.js";

const RENEW_MS = 30_000;
const MAX_SHOWN = 60;

const stills = new Map(); // by stream: the `source` of its picture, `at` what time it was asked for, and if it is `locked`

// The picture of a stream, as soon as there is one; none beyond the first streams, each of which costs a node some work.
export function still({ stream, video }) {
  const known = stills.get(stream);
  if (known?.locked && !isAdmin()) return h("span", { class: "locked" }, "Protected. Sign in as admin to see it.");
  if (video && (known ? performance.now() > known.at + RENEW_MS : stills.size < MAX_SHOWN)) load(stream, known);
  if (known?.locked && !known.source) return h("span", { class: "locked" }, "Protected");
  return known?.source ? h("img", { src: known.source, alt: "" }) : h("span", { class: video ? "picture" : "sound" });
}

async function load(stream, old = {}) {
  const known = { ...old, at: performance.now() };
  stills.set(stream, known);
  const token = old.locked && (await streamToken("play", "*"));
  // Without credentials, so that the browser asks nobody for a password where playing needs a token.
  const options = { credentials: "omit", headers: token ? { Authorization: `Bearer ${token}` } : {} };
  const reply = await fetch(at(`${encoded(stream)}.jpg`), options).catch(() => null);
  if ([401, 403].includes(reply?.status) && !old.locked) stills.set(stream, { locked: true, at: -Infinity });
  if (!reply?.ok) return;
  known.source = URL.createObjectURL(await reply.blob());
  if (old.source) URL.revokeObjectURL(old.source);
}
