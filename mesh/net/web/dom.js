// What all pages share: making elements, keeping them up to date, asking the node, writing numbers.

// The address of the page's own node, with the path under which a proxy may show it, and without a slash at the end.
export const HOME = new URL("..", import.meta.url).href.slice(0, -1);

// An element; children are elements or text, so that no name from the network is ever read as HTML.
export const h = (tag, ...rest) => fill(document.createElement(tag), ...rest);

// The same for pictures.
export const svg = (tag, ...rest) => fill(document.createElementNS("http://www.w3.org/2000/svg", tag), ...rest);

function fill(element, attributes = {}, ...children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== null && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined));
  return element;
}

// Make `shown` look like `wanted` and touch only what differs: the focus, selections and transitions survive.
export function morph(shown, wanted) {
  if (shown.nodeName !== wanted.nodeName || shown.nodeType === Node.TEXT_NODE) {
    if (!shown.isEqualNode(wanted)) shown.replaceWith(wanted);
    return;
  }
  for (const { name } of [...shown.attributes]) {
    if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
  const [old, young] = [[...shown.childNodes], [...wanted.childNodes]];
  young.forEach((child, i) => (old[i] ? morph(old[i], child) : shown.append(child)));
  old.slice(young.length).forEach((child) => child.remove());
}

// What the API answers. Without credentials, so that browsers open no password dialog of their own.
export async function ask(path, options = {}) {
  const settings = { cache: "no-store", credentials: "omit", signal: AbortSignal.timeout(5000), ...options };
  const reply = await fetch(path, settings).catch(() => null);
  const text = await reply?.text();
  if (!reply || (reply.status > 501 && !text.startsWith("{"))) throw new Error("the node does not answer"); // or only its proxy does
  if (reply.ok) return reply.headers.get("Content-Type").startsWith("application/json") ? JSON.parse(text) : text;
  const reason = text.startsWith("{") ? JSON.parse(text).error : `${path} answered ${reply.status}`;
  throw Object.assign(new Error(reason), { status: reply.status });
}

// Whether a page can continue with this node if its own one stops.
export const available = ({ status, reachable }) => status === "alive" && reachable !== false;

export function bitrate(bps) {
  if (bps >= 1e9) return `${(bps / 1e9).toFixed(2)} Gb/s`;
  if (bps >= 1e6) return `${(bps / 1e6).toFixed(1)} Mb/s`;
  return `${Math.round(bps / 1e3)} kb/s`;
}

export function size(bytes) {
  if (bytes >= 1e9) return `${(bytes / 1e9).toFixed(2)} GB`;
  return bytes >= 1e6 ? `${(bytes / 1e6).toFixed(1)} MB` : `${Math.round(bytes / 1e3)} kB`;
}

export function duration(seconds) {
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  if (hours) return `${hours} h ${minutes} min`;
  return minutes ? `${minutes} min` : `${Math.max(0, Math.floor(seconds))} s`;
}

const CODECS = { h264: "H.264", opus: "Opus", ac3: "AC-3", eac3: "E-AC-3", alaw: "G.711 A-law", mulaw: "G.711 µ-law" };
const codec = (name) => CODECS[name] ?? name.toUpperCase();

// What the API says of a track, like "h264 1280x720" or "aac 48000x2", as its size or sound and its codec.
export function picture(video) {
  const [name, pixels = ""] = video.split(" ");
  return [pixels.replace("x", "\u00d7"), codec(name)];
}

export function sound(audio) {
  const [name, form = ""] = audio.split(" ");
  const [rate, channels] = form.split("x").map(Number);
  return [form && `${rate / 1000} kHz ${{ 1: "mono", 2: "stereo" }[channels] ?? `${channels} channels`}`, codec(name)];
}

export const counted = (count, word) => `${count.toLocaleString("en")} ${count === 1 ? word : `${word}s`}`;

export const encoded = (stream) => stream.split("/").map(encodeURIComponent).join("/");
export const watchPath = (stream) => `watch/${encoded(stream)}`;
export const streamPage = (stream) => `#/stream/${encoded(stream)}`;
export const nodePage = (node) => `#/node/${encodeURIComponent(node)}`;

// Whether this is the name of the node, or of one of its workers. Streams, sessions and events name the worker.
export const covers = (node, name) => node.name === name || Boolean(node.workers?.includes(name));
export const nodeOf = (nodes, name) => nodes.find((node) => covers(node, name));
