// The page that plays a stream: which node it comes from, and what the viewer is told about it.

import { control, play } from "./controls.js";
import { HOME, ask, bitrate, counted, h, morph } from "./dom.js";
import { isAdmin, streamToken } from "./operator.js";
import { LivePlayer } from "./player.js";
import { sharing } from "./share.js";
import { supported } from "./source.js";

const WAIT_S = 10; // how long a node holds a request for a stream that does not exist yet
const RETRY_MS = 1000;
const PREVIEW_MS = 500; // most streams play sooner, and a preview would only delay them
const GLANCE_MS = 700; // a node that takes longer to answer may have died
const SILENCE_MS = 1500; // how often the node is asked while it sends nothing
const LOST_MS = 8000; // a connection that is silent for so long although the stream is live has been lost
const LOOK_MS = 10000;

const QUIET = "The publisher sends nothing at the moment.";
const LOST = "The connection was lost. Trying again …";

const $ = (id) => document.getElementById(id);
const video = $("video");
const player = new LivePlayer(video);
const path = location.pathname.slice(new URL(`${HOME}/watch/`).pathname.length);
const query = new URLSearchParams(location.search); // a token or a session goes along to every node
const embedded = query.get("embed") === "1";
const title = query.get("title");
for (const own of ["embed", "title"]) query.delete(own);

const here = { url: HOME, name: location.host };
let nodes = [here]; // to fetch the stream from, the one that serves first
let tries = 0; // without success since a node last served
let status = "Connecting …"; // why nothing plays
let warnings = []; // what the mesh says about the stream's tracks
let shared = null; // the node that Share names
let silences = 0;
const seen = { from: performance.now(), picture: null, stalls: 0, stalledMs: 0, stalledAt: null, reconnected: 0, bps: 0 };

function url(suffix, more = {}) {
  const text = `${new URLSearchParams({ ...Object.fromEntries(query), ...more })}`;
  return `/${path}${suffix}${text && `?${text}`}`;
}

function name() {
  try {
    return decodeURIComponent(path);
  } catch {
    return path; // no UTF-8: the node will refuse it
  }
}

function say(text = status) {
  status = text;
  const notes = [...player.problems, ...warnings].join(" ");
  const shown = (player.playing || player.silent ? status || notes : notes || status);
  if ($("message").textContent !== shown) $("message").textContent = shown;
  $("message").hidden = !shown;
  $("message").classList.toggle("note", player.playing && video.videoWidth > 0 && (!status || status === QUIET));
}

const node = () => nodes[tries % nodes.length];
const unique = (list) => list.filter(({ url }, at) => list.findIndex((other) => other.url === url) === at);
const preferring = (wanted) => unique([...nodes.filter(({ name }) => name === wanted), ...nodes]);
const offline = () => `${name()} is not live. Waiting for it …`;

// A picture of the stream to look at until it plays. Asked without credentials, browsers open no password dialog.
async function preview() {
  const reply = await fetch(HOME + url(".jpg"), { credentials: "omit" }).catch(() => null);
  if (reply?.ok) video.poster = URL.createObjectURL(await reply.blob());
}

// Ask which node serves this viewer best: WebSockets follow no redirect.
async function place() {
  let known = await lookUp();
  if (known?.refusal && (await unlock())) known = await lookUp();
  nodes = preferring(known?.best);
  if (known?.state === "offline") say(offline());
}

// Let an operator who has signed in on the dashboard watch a protected stream; whether there is a new token for that.
async function unlock() {
  const token = isAdmin() && (await streamToken("play", name()));
  if (!token || token === query.get("token")) return false;
  query.set("token", token);
  return true;
}

function connect() {
  // Where WebSockets are blocked, every second round goes over plain HTTP.
  const websocket = Math.floor(tries / nodes.length) % 2 === 0;
  player.connect(node().url + url(".mp4", { wait: WAIT_S, tracks: "all" }), websocket);
}

// iPhones before iOS 17.1 play HLS by themselves.
function playNatively() {
  video.src = HOME + url(".m3u8", { steering: 1 });
  play(video);
}

// The stream as this node knows it. Each answer names the nodes that can take over.
async function inquire(asked, more = {}) {
  const own = [...query].filter(([name]) => ["token", "zone", "sid", "redirect"].includes(name)); // the API refuses others
  const known = await ask(`${asked.url}/api/v1/watch/${path}?${new URLSearchParams({ ...Object.fromEntries(own), ...more })}`);
  const others = Object.entries(known.others).map(([name, url]) => ({ name, url }));
  asked.name = known.node;
  nodes = unique([...(tries ? nodes : [nodes[0], here]), ...others]);
  warnings = known.warnings ?? [];
  say();
  return known;
}

// The stream as the node that serves it knows it, or else the page's own node; undefined if neither answers.
async function lookUp(more = {}) {
  for (const asked of unique([node(), here])) {
    try {
      return await inquire(asked, more);
    } catch (error) {
      if (asked.url === HOME && [400, 401, 403].includes(error.status)) return { refusal: error.message };
    }
  }
}

const delay = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// An answer without keeping the viewer waiting: a host that has died does not even refuse.
const glance = (answer) => Promise.race([answer, delay(GLANCE_MS)]);

async function again({ detail }) {
  const known = await glance(lookUp());
  const refusal = known?.refusal ?? (node() === here && /answered 40[13]/.test(detail) && detail); // then a backend has refused
  if (refusal && (await unlock())) return connect();
  if (known?.state === "offline") {
    player.forget();
    $("viewers").textContent = "";
    say(offline());
    [nodes, tries] = [preferring(known.node), 0];
  } else {
    tries += 1;
    if (refusal || tries > 1) say(refusal ? `You cannot watch this: ${refusal}` : LOST);
  }
  seen.reconnected += seen.picture === null ? 0 : 1;
  setTimeout(connect, refusal ? LOOK_MS : tries === 1 ? 0 : RETRY_MS);
}

function served() {
  nodes = unique([node(), ...nodes]);
  [tries, silences] = [0, silences + 1];
  say("");
  share();
  if (player.playing) setTimeout(learn, 2 * RETRY_MS); // a publisher that has returned may have other codecs
}

// Find out why nothing comes, for as long as that is so. If it is the node's fault, go on at the next one.
async function explain() {
  const silence = ++silences;
  for (let liveAt = performance.now(); ; await delay(SILENCE_MS)) {
    if (silence !== silences || !player.silent) return;
    const known = await glance(inquire(node()).catch((error) => error.status && {}));
    if (silence !== silences || !player.silent) return;
    if (known?.state !== "live" || known.warnings) liveAt = performance.now();
    if (known ? performance.now() - liveAt > LOST_MS : nodes.length > 1) break;
    if (!known) say(LOST);
    else if (known.state === "offline") say(offline());
    else if (known.state === "stalled") say(known.publisher ? QUIET : "The publisher is gone. Waiting for it …");
  }
  seen.reconnected += seen.picture === null ? 0 : 1;
  if (++tries > 1) say(LOST);
  connect();
}

function moved() {
  if (video.readyState < video.HAVE_CURRENT_DATA) return;
  seen.picture ??= performance.now() - seen.from;
  seen.stalledMs += seen.stalledAt === null ? 0 : performance.now() - seen.stalledAt;
  seen.stalledAt = null;
  say(supported ? status : "");
}

function stalled() {
  if (seen.picture === null || seen.stalledAt !== null || video.seeking || !video.readyState) return;
  seen.stalls += 1;
  seen.stalledAt = performance.now();
}

// How many watch, on all nodes.
async function learn() {
  const known = await lookUp({ players: 1 });
  if (known?.players === undefined) return;
  $("viewers").textContent = known.players && known.state !== "offline" ? counted(known.players, "viewer") : "";
  seen.bps = known.bps;
}

// Choose the node for Share while that is open: the page's own, unless it has stopped or drains.
async function share() {
  if ($("sharing").hidden) return;
  const asked = (await glance(ask("readyz").catch(() => null))) ? here : node();
  const known = await inquire(asked).catch(() => null);
  shared = { node: known?.url ?? asked.url, url: asked.url };
  show();
}

function facts() {
  const quality = video.getVideoPlaybackQuality?.();
  const rows = [
    ["Served by", node().name],
    ["First picture", seen.picture === null ? "–" : `${Math.round(seen.picture)} ms`],
    ["Behind live", `${player.pace.behind.toFixed(1)} s`],
    ["Buffer", `${player.pace.buffer.toFixed(1)} s`],
    ["Stalls", seen.stalls ? `${seen.stalls}, ${(seen.stalledMs / 1000).toFixed(1)} s` : "none"],
    ["Reconnected", seen.reconnected ? `${seen.reconnected} ×` : "never"],
    ["Picture", video.videoWidth ? `${video.videoWidth} × ${video.videoHeight}` : "–"],
    ["Dropped frames", quality ? `${quality.droppedVideoFrames} of ${quality.totalVideoFrames}` : "–"],
    ["Received", `${(player.received / 1e6).toFixed(1)} MB`],
  ];
  return rows.map(([term, text]) => h("div", {}, h("dt", {}, term), h("dd", {}, text)));
}

const PANELS = { facts, sharing: () => shared && sharing(shared, path, query, title) };

function show() {
  const quality = [video.videoHeight && `${video.videoHeight}p`, seen.bps && bitrate(seen.bps)];
  $("quality").textContent = quality.filter(Boolean).join(" · ");
  for (const [id, content] of Object.entries(PANELS)) {
    const panel = $(id);
    if (!panel.hidden) morph(panel, h(panel.localName, { id, class: panel.className }, content()));
  }
}

for (const button of document.querySelectorAll("[aria-controls]")) {
  button.addEventListener("click", async () => {
    const panel = $(button.getAttribute("aria-controls"));
    panel.hidden = !panel.hidden;
    button.setAttribute("aria-expanded", `${!panel.hidden}`);
    show();
    await share();
    panel.scrollIntoView({ block: "nearest", behavior: "smooth" });
  });
}
document.title = $("name").textContent = title || name();
document.body.classList.toggle("embed", embedded);
video.addEventListener("timeupdate", moved);
video.addEventListener("waiting", stalled);
video.addEventListener("loadeddata", moved);
player.addEventListener("began", served);
player.addEventListener("failed", again);
player.addEventListener("silent", explain);
player.addEventListener("tracks", () => say());
player.addEventListener("ready", () => play(video));
player.addEventListener("ready", () => setTimeout(learn, RETRY_MS));

control(video, player);
place().then(supported ? connect : playNatively);
play(video);
setTimeout(() => video.readyState || preview(), PREVIEW_MS);
setInterval(learn, LOOK_MS);
setInterval(share, LOOK_MS);
setInterval(show, 500);
