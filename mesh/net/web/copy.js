// Addresses and commands, each with a button that copies it.

import { h } from "./dom.js";

const COPIED_MS = 2000;

let copied = null; // pages draw their buttons anew, so the text that was just copied is kept here

// A list of these titles and texts.
export function copyable(rows) {
  const button = (title, text) => h("button", { type: "button", "aria-label": `Copy: ${title}`, "data-copy": "" }, text === copied ? "Copied" : "Copy");
  return h("dl", { class: "copyable" }, rows.map(([title, text]) => h("div", {}, h("dt", {}, title), h("dd", {}, h("code", {}, text), button(title, text)))));
}

document.addEventListener("click", async ({ target }) => {
  if (!target.matches("[data-copy]")) return;
  const code = target.previousSibling;
  getSelection().selectAllChildren(code);
  // Pages without TLS, as in most LANs, have no navigator.clipboard.
  const done = (await navigator.clipboard?.writeText(code.textContent).then(() => true, () => false)) || document.execCommand("copy");
  if (!done) return;
  [copied, target.textContent] = [code.textContent, "Copied"];
  setTimeout(() => (copied = null), COPIED_MS);
});
