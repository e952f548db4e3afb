// What an operator may change: the admin token, the commands that need it, and the dialogs that ask first.

import { ask, h } from "./dom.js";

const KEY = "mediamesh-admin"; // kept until the browser's tab is closed
const RENEW_MS = 3_600_000; // a token for a stream is valid for a day, or as long as the admin token
const RETRY_MS = 5000;

const streamTokens = new Map(); // by action and stream: the promise of a token, which later has it as its `value`

export function signedIn() {
  try {
    return sessionStorage.getItem(KEY) !== null;
  } catch {
    return false; // browsers may deny storage to an embedded page
  }
}

// Whether the operator may change something, which a token to read does not allow. Only signed tokens name an action.
export function isAdmin() {
  try {
    return JSON.parse(atob(sessionStorage.getItem(KEY).split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))).action !== "read";
  } catch {
    return signedIn();
  }
}

export const authorization = () => (signedIn() ? { Authorization: `Bearer ${sessionStorage.getItem(KEY)}` } : {});

// A button that carries out a command after a question; only admins get one. If there are `nodes`, the operator
// chooses one, which is appended to the path.
export function commandButton(label, { question, effect, method = "POST", path, nodes }) {
  if (!isAdmin()) return null;
  return h("button", { type: "button", "data-command": JSON.stringify({ label, question, effect, method, path, nodes }) }, label);
}

// Buttons are made anew with each drawing, so one listener serves them all.
document.addEventListener("click", ({ target }) => {
  const text = target.closest?.("[data-command]")?.dataset.command;
  if (text) confirm(JSON.parse(text));
});

function confirm({ label, question, effect, method, path, nodes }) {
  const choice = nodes && h("select", { "aria-label": "Node" }, nodes.map((node) => h("option", {}, node)));
  const target = () => path + encodeURIComponent(choice?.value ?? "");
  dialog(question, [h("p", {}, effect), choice], label, () => ask(target(), { method, headers: authorization() }));
}

// The title, content, button and action of the form that asks for the admin token, and tries it before it is kept.
export function signIn() {
  const field = h("input", { type: "password", name: "token", required: "", autocomplete: "current-password", "aria-label": "Admin token" });
  const how = h("p", {}, "Enter an admin token, which ", h("code", {}, "meshctl token admin"), " prints on the machine of this node.");
  const act = async () => {
    const token = field.value.replace(/^.*MESHCTL_TOKEN=/, "").trim();
    await ask("api/v1/nodes", { headers: { Authorization: `Bearer ${token}` } });
    sessionStorage.setItem(KEY, token);
    field.value = "";
  };
  return ["Sign in as operator", [how, field], "Sign in", act];
}

export function signOut() {
  sessionStorage.removeItem(KEY);
  streamTokens.clear();
}

// A token with which the operator can play or publish the streams that match a pattern; null if the node gives none.
// Clients put their token into URLs, where the admin token must never be.
export function streamToken(action, stream) {
  const body = JSON.stringify({ action, stream, user: "operator", local: true });
  if (!streamTokens.has(body)) {
    const headers = { ...authorization(), "Content-Type": "application/json" };
    const asked = ask("api/v1/tokens", { method: "POST", headers, body }).then(({ token }) => (asked.value = token), () => null);
    streamTokens.set(body, asked);
    asked.then((token) => setTimeout(() => streamTokens.delete(body), token ? RENEW_MS : RETRY_MS));
  }
  return streamTokens.get(body);
}

// A form with a button that calls `act`, if there is one. If that fails, the form says why; if not, it is `done`.
export function form(title, content, label, act) {
  const problem = h("p", { class: "problem", role: "alert" });
  const button = act && h("button", { type: "submit", class: "primary" }, label);
  const made = h("form", { "aria-label": title }, h("h2", {}, title), content, problem, h("div", { class: "buttons" }, button));
  made.addEventListener("submit", async (event) => {
    event.preventDefault();
    try {
      await act();
      problem.textContent = "";
      made.dispatchEvent(new Event("done", { bubbles: true }));
    } catch (error) {
      problem.textContent = error.message;
    }
  });
  return made;
}

// Such a form in front of the page, until it is done or cancelled.
export function dialog(title, content, label, act) {
  const cancel = h("button", { type: "button" }, act ? "Cancel" : "Close");
  const box = h("dialog", { "aria-label": title }, form(title, content, label, act));
  box.querySelector("form > .buttons").prepend(cancel);
  cancel.addEventListener("click", () => box.close());
  box.addEventListener("done", () => box.close());
  box.addEventListener("close", () => box.remove());
  document.body.append(box);
  box.showModal();
}
