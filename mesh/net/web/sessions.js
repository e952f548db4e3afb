// Publishers and players as a table, and why a player is at its node.

import { ask, counted, duration, h, nodeOf, nodePage, size, streamPage } from "./dom.js";
import { answer, latest } from "./feed.js";
import { commandButton, dialog } from "./operator.js";
import { meter, table } from "./table.js";

const ASK_MS = 5000;
const MAX_SHOWN = 100;

const COLUMNS = {
  client: ["Client", (session) => [session.user || session.address, session.user && h("small", {}, session.address)]],
  node: ["Node", ({ node }) => h("a", { href: nodePage(node) }, node)],
  stream: ["Stream", ({ stream }) => h("a", { href: streamPage(stream) }, stream)],
  protocol: ["Protocol", ({ protocol }) => protocol, "wide"],
  since: ["For", ({ started_at }) => duration((Date.now() - Date.parse(started_at)) / 1000), "number wide"],
  bytes: ["Media", ({ bytes }) => size(bytes), "number"],
  actions: ["", (session) => h("span", { class: "buttons" }, why(session), kick(session)), "number"],
};

// The clients that this query selects, publishers first; `place` is the column that says where they are.
export function sessionTable(query, place) {
  const all = latest(`api/v1/sessions?${new URLSearchParams(query)}`, ASK_MS)?.sessions;
  if (!all) return h("p", { class: "faint" }, "Asking the nodes …");
  if (!all.length) return h("p", { class: "faint" }, "No publisher and no player.");
  const columns = ["client", place, "protocol", "since", "bytes", "actions"].map((name) => COLUMNS[name]);
  const [publishers, players] = ["publish", "play"].map((action) => all.filter((session) => session.action === action));
  const more = players.length - MAX_SHOWN;
  return [
    table("Sessions", columns, [
      [publishers.length && counted(publishers.length, "publisher"), publishers],
      [players.length && counted(players.length, "player"), players.slice(0, MAX_SHOWN)],
    ]),
    more > 0 ? h("p", { class: "faint" }, `The first ${MAX_SHOWN}; ${more} more are not listed.`) : null,
  ];
}

function kick({ id, action, address, stream, node }) {
  const effect = `This ends its connection to ${node}. It may connect again at once.`;
  const question = `Disconnect ${address}, which ${action === "play" ? "plays" : "publishes"} ${stream}?`;
  return commandButton("Disconnect", { question, effect, method: "DELETE", path: `api/v1/sessions/${id}` });
}

const why = (session) => (session.action === "play" ? h("button", { type: "button", "data-why": JSON.stringify(session) }, "Why here?") : null);

document.addEventListener("click", ({ target }) => {
  const text = target.closest?.("[data-why]")?.dataset.why;
  if (text) explain(JSON.parse(text));
});

// Ask the player's own node where it would send that player now; if the browser cannot, ask the page's node.
async function explain({ address, stream, protocol, node: worker }) {
  const query = new URLSearchParams({ stream, protocol, address, explain: 1 });
  const { urls, name } = nodeOf(latest("api/v1/nodes").nodes, worker);
  const own = await ask(`${urls.http}/api/v1/route?${query}`).catch(() => null);
  const route = own ?? (await answer(`api/v1/route?${query}`).catch((error) => ({ reasons: [error.message] })));
  const node = own ? name : "this page's node";
  const verdict = { serve: `${node} would serve it again`, redirect: `${node} would send it to ${route.node}`, refuse: `${node} would refuse it` }[route.decision];
  const said = h("p", {}, `If this player came to ${node} now, `, h("b", {}, verdict ?? "nobody knows"), `: ${route.reasons.join("; ")}.`);
  dialog(`Why ${address} is at ${name}`, [said, route.candidates?.length ? candidates(route) : null]);
}

// The nodes that were compared, the best first; the bar is the score beside the worst.
function candidates({ candidates, weights }) {
  const worst = Math.max(...candidates.map(({ score }) => score), 1e-9);
  const parts = ({ terms }) => Object.entries(terms).map(([name, value]) => [name, value * weights[name]]).filter(([, cost]) => cost >= 0.05).sort(([, one], [, other]) => other - one);
  const costs = (candidate) => parts(candidate).slice(0, 3).map(([name, cost]) => `${name} ${cost.toFixed(1)}`).join(", ");
  return table("Nodes that were compared; the lowest cost wins", [
    ["Node", ({ node, role }) => [node, role && h("small", {}, role)]],
    ["Cost", ({ score }) => meter(score / worst * 0.85, score.toFixed(1))],
    ["Mostly for", (candidate) => costs(candidate) || "nothing", "wide"],
    ["Result", ({ lost }) => lost || h("b", {}, "chosen")],
  ], [["", [...candidates].sort((one, other) => Boolean(one.lost) - Boolean(other.lost) || one.score - other.score)]]);
}
