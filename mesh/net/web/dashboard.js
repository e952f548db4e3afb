// The dashboard: an overview of the mesh, and a page for each stream and node, kept up to date while they are visible.

import { h, morph } from "./dom.js";
import { news } from "./events.js";
import { latest, refresh, remember, showing, substitution } from "./feed.js";
import { nodeDetails } from "./node.js";
import { dialog, form, signedIn, signIn, signOut } from "./operator.js";
import { overview } from "./overview.js";
import { streamDetails } from "./stream.js";

const PAGES = { stream: streamDetails, node: nodeDetails };
const ROUND_MS = 2000;

const $ = (id) => document.getElementById(id);
let wake = () => {};

// The page that the address names, like `#/stream/live/demo`, and what it is about.
function addressed() {
  const [, kind, ...parts] = location.hash.split("/");
  try {
    return [PAGES[kind] ?? overview, parts.map(decodeURIComponent).join("/")];
  } catch {
    return [overview, ""];
  }
}

function draw() {
  const [nodes, streams] = [latest("api/v1/nodes")?.nodes, latest("api/v1/streams")?.streams];
  if (nodes) remember(nodes);
  if (nodes && streams) {
    const [page, name] = addressed();
    document.title = name ? `${name} – Mediamesh` : "Mediamesh";
    morph($("page"), h("main", { id: "page", tabindex: "-1" }, page({ nodes, streams, filter: $("filter").value }, name)));
  }
  $("operator").textContent = signedIn() ? "Sign out" : "Sign in";
}

async function round() {
  try {
    // What a page shows first may need more answers.
    while (await refresh()) showing(draw);
    await news();
    showing(draw);
    admit(true);
  } catch (error) {
    if (error.status === 403) signOut(); // the token has expired, or its node has started again
    if (error.status === 401 && !signedIn()) return admit(false);
    say(error.status && error.status !== 401 ? error.message : "This node does not answer. What you see is old.");
  }
}

// Show the mesh, or else the form to sign in.
function admit(admitted) {
  if (!admitted && !$("entry").querySelector("form")) $("entry").prepend(form(...signIn()));
  $("entry").hidden = admitted;
  say(admitted ? substitution() : "");
  for (const id of ["page", "filter", "operator"]) $(id).hidden = !admitted;
}

function say(text) {
  if ($("notice").textContent !== text) $("notice").textContent = text;
  $("notice").hidden = !text;
}

async function run() {
  showing(draw);
  for (;;) {
    if (!document.hidden) await round();
    await new Promise((resolve) => {
      wake = resolve;
      setTimeout(resolve, ROUND_MS - (Date.now() % ROUND_MS)); // all dashboards ask at once, and share answers
    });
  }
}

addEventListener("hashchange", () => {
  showing(draw);
  wake();
  scrollTo(0, 0);
  $("page").focus();
});
for (const name of ["visibilitychange", "done"]) document.addEventListener(name, () => wake());
$("filter").addEventListener("input", () => {
  if (addressed()[0] === overview) showing(draw);
  else location.hash = "#/";
});
$("operator").addEventListener("click", () => {
  if (signedIn()) signOut();
  else dialog(...signIn());
  wake();
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input") || document.querySelector("dialog")) return;
  event.preventDefault();
  $("filter").focus();
});

run();
