// What the API answers, asked again for as long as the page shows it. If the page's own node stops, another one answers.

import { HOME, ask, available } from "./dom.js";
import { authorization } from "./operator.js";

const RETURN_MS = 10_000; // between two looks whether the page's own node is back

const answers = new Map(); // by path: the value, and when it was asked for
const wanted = new Map(); // by path: how often to ask, in ms
const here = { name: location.host, url: HOME };
let [source, others, triedAt] = [here, [], 0];

// The newest answer to this path: undefined before the first one, null if there is no such thing.
export function latest(path, everyMs = 1000) {
  wanted.set(path, everyMs);
  return answers.get(path)?.value;
}

// Call `draw`, and remember what it shows.
export function showing(draw) {
  wanted.clear();
  draw();
}

// Ask for all that is shown and old; whether any of it was new. Raises an error if no node answers, or this one refuses.
export async function refresh() {
  await goBack();
  const now = performance.now();
  const due = [...wanted].filter(([path, everyMs]) => now > (answers.get(path)?.at ?? -Infinity) + everyMs - 200);
  const unknown = due.some(([path]) => !answers.has(path));
  await Promise.all(due.map(([path]) => renew(path, now)));
  return unknown;
}

// What to tell if another node answers in place of the page's own; "" if none does.
export const substitution = () => (source === here ? "" : `${here.name} does not answer. You see the mesh as ${source.name} knows it.`);

// The address of this path at the node that answers at present.
export const at = (path) => `${source.url}/${path}`;

// The page's own node; behind a proxy, where its name is not known, any that the browser can reach.
export const nearest = (nodes) => nodes.find(({ name }) => name === here.name) ?? nodes.find(available) ?? nodes[0];

// Ask the node that answers at present. Only the page's own node gets the operator's token.
export async function answer(path) {
  const asked = source;
  try {
    return await ask(at(path), source === here ? { headers: authorization() } : {});
  } catch (error) {
    if (!error.status && asked === source) next(); // several questions fail at once
    throw error;
  }
}

// These nodes can answer if the present one stops.
export function remember(nodes) {
  const alive = nodes.filter(available).map(({ name, urls }) => ({ name, url: urls.http }));
  here.name = alive.find(({ url }) => new URL(url).href === new URL(HOME).href)?.name ?? here.name;
  others = alive.filter(({ name }) => name !== here.name);
}

async function renew(path, at) {
  try {
    answers.set(path, { value: await answer(path), at });
  } catch (error) {
    if (error.status !== 404) throw error;
    answers.set(path, { value: null, at });
  }
}

function next() {
  const round = [here, ...others];
  source = round[(round.findIndex(({ name }) => name === source.name) + 1) % round.length];
  triedAt = performance.now();
}

async function goBack() {
  if (source === here || performance.now() < triedAt + RETURN_MS) return;
  triedAt = performance.now();
  const ready = await ask("readyz").catch(() => null);
  if (ready) source = here;
}
