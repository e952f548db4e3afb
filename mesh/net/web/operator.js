// What an operator may change: the admin token, the commands that need it, and the dialogs that ask first.

import { ask, h } from "./dom.js";

const KEY = "mediamesh-admin"; // kept until the browser's tab is closed

export const signedIn = () => sessionStorage.getItem(KEY) !== null;
export const authorization = () => (signedIn() ? { Authorization: `Bearer ${sessionStorage.getItem(KEY)}` } : {});

// A button that carries out a command after a question; only operators get one. If there are `nodes`, the operator
// chooses one, which is appended to the path.
export function commandButton(label, { question, effect, method = "POST", path, nodes }) {
  if (!signedIn()) return null;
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

// Ask for the admin token, and try it before it is kept.
export function signIn() {
  const field = h("input", { type: "password", name: "token", required: "", autocomplete: "current-password", "aria-label": "Admin token" });
  const how = h("p", {}, "Enter an admin token, which ", h("code", {}, "meshctl token admin"), " prints on a node.");
  dialog("Sign in as operator", [how, field], "Sign in", async () => {
    const token = field.value.trim();
    await ask("api/v1/nodes", { headers: { Authorization: `Bearer ${token}` } });
    sessionStorage.setItem(KEY, token);
  });
}

export const signOut = () => sessionStorage.removeItem(KEY);

// A question with two buttons. If `act` fails, the dialog stays open and says why.
export function dialog(title, content, label, act) {
  const problem = h("p", { class: "problem", role: "alert" });
  const buttons = [h("button", { type: "button", value: "cancel" }, act ? "Cancel" : "Close")];
  if (act) buttons.push(h("button", { type: "submit", class: "primary" }, label));
  const form = h("form", {}, h("h2", { id: "question" }, title), content, problem, h("div", { class: "buttons" }, buttons));
  const box = h("dialog", { "aria-labelledby": "question" }, form);
  box.addEventListener("close", () => box.remove());
  buttons[0].addEventListener("click", () => box.close());
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    try {
      await act();
      box.close();
    } catch (error) {
      problem.textContent = error.message;
    }
  });
  document.body.append(box);
  box.showModal();
}
