// Parts that several pages use.

import { h, age } from "./dom.js";
import { get, name as escape } from "./api.js";
import { showError } from "./dialog.js";

export const link = (page, name) => name ? h("a", { href: `#/${page}/${escape(name)}`, title: name }, name) : "–";

/** A button that does something at once, or opens a dialog. */
export const button = (label, act, properties) => h("button", {
  id: `do-${label}`, class: "button", type: "button", ...properties,
  onclick: async () => { try { await act(); } catch (error) { showError(error); } },
}, label);

export const head = (title, ...buttons) => h("div", { class: "head" }, h("h1", null, title), buttons);

export const details = rows => h("dl", null, rows.filter(([, value]) => value !== null && value !== undefined && value !== "" && value.length !== 0).map(([label, value]) => [h("dt", null, label), h("dd", null, value)]));

export const ago = time => time ? h("time", { datetime: time, title: new Date(time).toLocaleString() }, `${age(time)} ago`) : "never";

/** Text that a click copies. */
export const copied = text => h("div", null, h("code", null, text), " ", h("button", { class: "copy", type: "button", "aria-label": `Copy ${text}`, onclick: ({ target }) => navigator.clipboard.writeText(text).then(() => { target.textContent = "copied"; }, showError) }, "copy"));

/** Names the nodes that did not answer. */
export const incomplete = missing => missing.map(text => h("p", { class: "warn" }, `The list is incomplete: ${text}`));

/** Every node answers for itself, so ask all of them less often in large clusters. */
export const MILLISECONDS_PER_NODE = 50;

/** Data that belongs to one page only. It is read in the background, and the page is drawn again when it arrives. */
const extra = new Map();
export function read(path, redraw, nodes = 1) {
  const known = extra.get(path);
  if (!known || !known.isAsked && Date.now() - known.at > Math.max(2500, nodes * MILLISECONDS_PER_NODE)) {
    // The last entry was used last, so the first one is removed.
    extra.delete(path);
    extra.set(path, { ...known, at: Date.now(), isAsked: true });
    get(path).then(value => ({ value }), error => error.code === "NotFound" ? { error } : { ...known, error }).then(answer => {
      // A change during the request makes its answer stale.
      extra.set(path, { ...answer, at: extra.get(path)?.at === 0 ? 0 : Date.now() });
      redraw();
    });
    if (extra.size > 50) extra.delete(extra.keys().next().value);
  }
  return extra.get(path);
}

// After a change, everything is read again at once.
addEventListener("changed", () => extra.forEach(known => { known.at = 0; }));
