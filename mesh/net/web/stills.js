// Small pictures of the streams: their newest keyframes, renewed now and then.

import { encoded, h } from "./dom.js";
import { at } from "./feed.js";

const RENEW_MS = 30_000;
const MAX_SHOWN = 60;

const stills = new Map();

// The picture of a stream, as soon as there is one; none beyond the first streams, each of which costs a node some work.
export function still({ stream, video }) {
  const known = stills.get(stream);
  if (video && (known ? performance.now() > known.at + RENEW_MS : stills.size < MAX_SHOWN)) load(stream, known?.source);
  return known?.source ? h("img", { src: known.source, alt: "" }) : h("span", { class: video ? "picture" : "sound" });
}

async function load(stream, old) {
  stills.set(stream, { source: old, at: performance.now() });
  // Without credentials, so that the browser asks nobody for a password where playing needs a token.
  const reply = await fetch(at(`${encoded(stream)}.jpg`), { credentials: "omit" }).catch(() => null);
  if (!reply?.ok) return;
  stills.set(stream, { source: URL.createObjectURL(await reply.blob()), at: performance.now() });
  if (old) URL.revokeObjectURL(old);
}
