import { h, phone } from "./dom.js";

const PAGE = 200;

/** Order, length and chosen rows of each table. They stay when the data is refreshed. */
const settings = new Map();

/** Filter and order are in the address, so that a reload and a bookmark keep them. */
const kept = () => new URLSearchParams(location.hash.split("?")[1]);
function keep(name, text) {
  const all = kept();
  if (text) all.set(name, text); else all.delete(name);
  history.replaceState(null, "", location.hash.split("?")[0] + (all.size ? `?${all}` : "") || "#/");
}

/**
 * A table with a filter and columns that can be sorted. It shows a part of long lists, so that the browser stays fast.
 * @template Row
 * @param {string} id
 * @param {{ title: string, value: (row: Row) => unknown, cell?: (row: Row) => unknown, order?: (row: Row) => number,
 *   number?: boolean, text?: boolean, isGroup?: boolean }[]} columns
 * `value` is used to filter, and to sort unless there is an `order`. `isGroup` adds a button for each value
 * @param {Row[]} rows
 * @param {() => void} redraw called after the user has changed the filter or the order
 * @param {string} empty
 * @param {{ key: (row: Row) => string, actions: (chosen: Row[]) => unknown }} [choice] lets the user choose rows, and creates the buttons for the chosen ones
 */
export function table(id, columns, rows, redraw, empty, choice) {
  const view = settings.get(id) ?? settings.set(id, { length: PAGE, chosen: new Set() }).get(id);
  const order = kept().get(`${id}-by`) ?? view.order ?? "", descending = order.startsWith("-"), sorter = columns.find(c => c.title === order.replace("-", "")) ?? columns[0];
  const filter = kept().get(id) ?? "", show = text => { keep(id, text); view.length = PAGE; redraw(); }, words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  const found = words.length === 0 ? rows : rows.filter(row => {
    const text = columns.map(c => c.value(row)).join(" ").toLowerCase();
    return words.every(word => text.includes(word));
  });
  const key = sorter.order ?? sorter.value, sign = descending ? -1 : 1;
  const sorted = found.map(row => [key(row), row]).sort(([a], [b]) => sign * compare(a, b)).map(([, row]) => row);
  if (view.chosen.size > 0) {
    // A new object can have the name of a chosen one that was deleted.
    const present = new Set(rows.map(choice.key));
    view.chosen.forEach(name => present.has(name) || view.chosen.delete(name));
  }
  const chosen = choice ? found.filter(row => view.chosen.has(choice.key(row))) : [];
  const choose = (label, isChosen, some) => h("input", {
    id: `${id}-${label}`, type: "checkbox", "aria-label": label, checked: isChosen, onchange: event => { for (const row of some) view.chosen[event.target.checked ? "add" : "delete"](choice.key(row)); redraw(); },
  });
  const sortBy = text => { keep(`${id}-by`, view.order = text); redraw(); };
  const group = columns.find(c => c.isGroup), counts = new Map();
  for (const value of group ? rows.map(group.value) : []) counts.set(value, (counts.get(value) ?? 0) + 1);
  return h("section", { class: "card" },
    h("div", { class: "head" },
      h("input", {
        id: `${id}-filter`, type: "search", class: "filter", placeholder: "Filter", "aria-label": "Filter", value: filter,
        oninput: event => show(event.target.value),
      }),
      h("span", { class: "quiet", role: "status" }, found.length === rows.length ? `${rows.length}` : `${found.length} of ${rows.length}`),
      phone.matches && rows.length > 1 && h("label", { class: "sort" }, "Sort by",
        h("select", { id: `${id}-order`, onchange: event => sortBy(event.target.value) },
        columns.flatMap(c => ["", "-"].map(way => h("option", { value: way + c.title, selected: c === sorter && descending === Boolean(way) },
          `${c.title} ${way ? "↓" : "↑"}`))))),
      counts.size > 1 && [...counts].sort().map(([value, count]) => h("button", {
        id: `${id}-${value}`, type: "button", class: "button", "aria-pressed": String(filter === value), onclick: () => show(filter === value ? "" : value),
      }, `${value} (${count})`)),
      chosen.length > 0 && [h("span", { class: "quiet" }, `${chosen.length} chosen: `), choice.actions(chosen)]),
    rows.length === 0 ? h("p", null, empty) : h("div", { class: "scroll", tabindex: "0" }, h("table", null,
      h("thead", null, h("tr", null, choice && h("th", { class: "choose" }, choose("Choose all", found.length > 0 && chosen.length === found.length, found)),
        columns.map((column, i) => h("th", { class: column.number ? "number" : null,
        "aria-sort": column === sorter ? (descending ? "descending" : "ascending") : null },
        h("button", {
          id: `${id}-sort-${i}`, type: "button",
          onclick: () => sortBy(`${column === sorter && !descending ? "-" : ""}${column.title}`),
        }, column.title, column === sorter ? (descending ? " ↓" : " ↑") : ""))))),
      h("tbody", null, sorted.slice(0, view.length).map(row => h("tr", null,
        choice && h("td", { class: "choose" }, choose(`Choose ${choice.key(row)}`, chosen.includes(row), [row])), columns.map((column, i) =>
        h("td", { "data-title": column.title, class: i === 0 ? "first" : column.number ? "number" : column.text ? "text" : null },
          (column.cell ?? column.value)(row) ?? h("span", { class: "none" }, "–")))))))),
    sorted.length > view.length && h("button", { class: "button", type: "button", onclick: () => { view.length += 5 * PAGE; redraw(); } }, `Show more of ${sorted.length}`));
}

/** One instance for all comparisons, because its creation is slow. */
const collator = new Intl.Collator(undefined, { numeric: true });

function compare(a, b) {
  if (typeof a === "number" && typeof b === "number") return a - b;
  return collator.compare(String(a ?? ""), String(b ?? ""));
}
