// Small charts of the last minutes.

import { svg } from "./dom.js";

const HEIGHT = 100;
const MIN_MINUTES = 10;

// One value for each minute, the newest last.
export function chart(values, label) {
  const most = Math.max(...values, 1e-9) * 1.08;
  const points = values.map((value, minute) => `${minute} ${(HEIGHT - (HEIGHT * value) / most).toFixed(1)}`);
  const last = values.length - 1;
  return svg(
    "svg",
    { class: "chart", viewBox: `0 0 ${last} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
    svg("path", { class: "area", d: `M0 ${HEIGHT} L${points.join(" L")} L${last} ${HEIGHT} Z` }),
    svg("path", { class: "line", d: `M${points.join(" L")}` }),
  );
}

// What `pick` finds in each minute of the last hour, by the second. An empty beginning is left out.
export function perSecond({ started_at, step_s, steps }, pick) {
  const newest = (Date.now() - Date.parse(started_at)) / 1000 - (steps.length - 1) * step_s; // this minute is not over
  const seconds = steps.map((_, at) => (at < steps.length - 1 ? step_s : Math.min(step_s, Math.max(5, newest))));
  const first = steps.findIndex((step) => step.sent || step.received);
  const from = Math.min(first < 0 ? steps.length : first, steps.length - MIN_MINUTES);
  return steps.map((step, at) => pick(step) / seconds[at]).slice(from);
}
