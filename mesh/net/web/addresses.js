// Addresses for publishers and players, with a token where the stream needs one.

import { copyable } from "./copy.js";
import { encoded, h } from "./dom.js";
import { latest } from "./feed.js";
import { isAdmin, streamToken } from "./operator.js";

const ASK_MS = 15_000;

// The titles and texts that `rows` makes of the query with which a client can publish or play a stream.
export function addresses(action, stream, rows) {
  const needed = latest(`api/v1/access/${encoded(stream)}`, ASK_MS)?.token_needed.includes(action);
  const token = needed && isAdmin() && streamToken(action, stream).value;
  const command = h("code", {}, `meshctl token ${action} ${stream}`);
  const note = token
    ? ["These contain a token, which expires within a day. ", command, " makes others."]
    : ["These need a token. Sign in as admin, or run ", command, "."];
  return [copyable(rows(token ? `?token=${token}` : "")), needed ? h("p", { class: "faint" }, note) : null];
}
