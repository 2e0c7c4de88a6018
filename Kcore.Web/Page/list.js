// Short lists inside a card. Long lists with a filter are in table.js.

import { h } from "./dom.js";

/**
 * @param {string[]} titles
 * @param {{ cells: unknown[], actions?: unknown }[]} rows `actions` are the buttons of a row.
 * @param {unknown} [empty] Shown instead of a table without rows.
 */
export function list(titles, rows, empty) {
  if (rows.length === 0) return empty ? h("p", null, empty) : null;
  const hasActions = rows.some(row => row.actions);
  return h("div", { class: "scroll", tabindex: "0" }, h("table", { class: "list" },
    h("thead", null, h("tr", null, titles.map(title => h("th", null, title)), hasActions && h("th", null, h("span", { class: "unseen" }, "Actions")))),
    h("tbody", null, rows.map(row => h("tr", null,
      row.cells.map((cell, i) => h("td", { "data-title": titles[i], class: i === 0 ? "first" : null }, cell ?? "–")),
      hasActions && h("td", { class: "actions" }, row.actions))))));
}

/**
 * @param {string} id
 * @param {string} title
 * @param {unknown} buttons
 * @param {unknown[]} content
 */
export const card = (id, title, buttons, ...content) =>
  h("section", { class: "card", id }, h("div", { class: "head" }, h("h2", null, title), buttons), content);

/** @param {string} text */
export const quiet = text => h("p", { class: "quiet" }, text);
