// What a viewer can pass on to others: the addresses of a stream, and a QR code.

import { copyable } from "./copy.js";
import { h } from "./dom.js";

const PERSONAL = ["sid", "via", "zone", "redirect"]; // parameters that choose this viewer's node
const LOOPBACK = /^https?:\/\/(([^/]*\.)?localhost|127\.[\d.]+|0\.0\.0\.0|\[::1\])(:|\/|$)/;

// The addresses of the stream at `path` of a node, which others reach at the URL `node`, and this browser at `url`.
// They keep the credentials in the viewer's `query`.
export function sharing({ node, url }, path, query, title) {
  const credentials = [...query].filter(([name]) => !PERSONAL.includes(name));
  const address = (rest, more = {}) => `${node}/${rest}?${new URLSearchParams([...credentials, ...Object.entries(more)])}`.replace(/\?$/, "");
  const page = address(`watch/${path}`, title ? { title } : {});
  const frame = `<iframe src="${address(`watch/${path}`, { embed: 1 })}" width="640" height="360" allow="autoplay; fullscreen"></iframe>`;
  return [
    h("img", { src: `${url}/static/qr.svg?${new URLSearchParams({ text: page })}`, alt: "The address of this page as a QR code" }),
    h(
      "div",
      {},
      copyable([["This page", page], ["In a page of yours", frame], ["HLS", address(`${path}.m3u8`)], ["HTTP-FLV", address(`${path}.flv`)]]),
      query.has("token") ? h("p", { class: "faint" }, "These addresses contain a token. Anyone who has them can watch until it expires.") : null,
      LOOPBACK.test(node) ? h("p", { class: "faint" }, "These addresses work only on this machine. For others, set node.public_url.") : null,
    ),
  ];
}
