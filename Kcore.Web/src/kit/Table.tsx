import { ArrowDown, ArrowUp, Search, SlidersHorizontal, X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Button } from "./Button";
import { Options } from "./Form";
import { compare } from "./format";
import { Empty, Segments } from "./Layout";
import { Menu, allowed, type Items } from "./Menu";
import { go, query, setQuery } from "./route";

/** Longer lists have a button for the rest, so that the browser stays fast. */
const PAGE = 100;

const BAR_BUTTONS = 5;

export interface Column<Row> {
  title: string;
  /** For the filter, for the order, and for the cell unless there is a `cell`. A column without it cannot be sorted. */
  value?: (row: Row) => string | number | undefined;
  cell?: (row: Row) => ComponentChildren;
  /** Replaces `value` for the order. */
  order?: (row: Row) => number;
  /** `text` may wrap, and `number` is aligned to the right. */
  kind?: "text" | "number";
  /** On a phone, a row with such columns shows only them, in one line below its first cell and without titles. */
  isBrief?: boolean;
}

export interface TableProps<Row> {
  /** Names the table for screen readers. */
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  keyOf: (row: Row) => string;
  /** Replaces a table without rows. */
  empty: ComponentChildren;
  /** The view that a click on the row opens. The first cell must link to it too, for the keyboard. */
  hrefOf?: (row: Row) => string;
  /** Buttons or a menu at the end of each row. */
  actions?: (row: Row) => ComponentChildren;
}

interface Ordering { title: string; isDescending: boolean; onChange: (title: string) => void }

interface Selection<Row> { chosen: Set<string>; all: Row[]; onChange: (rows: Row[], isChosen: boolean) => void }

function Grid<Row>({ label, columns, rows, keyOf, hrefOf, actions, order, selection }: TableProps<Row> & { order?: Ordering; selection?: Selection<Row> }) {
  const chosen = selection?.all.filter(row => selection.chosen.has(keyOf(row))).length ?? 0;
  const open = (row: Row, { target }: MouseEvent) =>
    hrefOf && !(target as Element).closest("a, button, label") && !getSelection()?.toString() && go(hrefOf(row));
  return (
    <div class="table" tabIndex={0} role="group" aria-label={label}>
      <table>
        <thead>
          <tr>
            {selection && (
              <td class="choose">
                <label>
                  <input type="checkbox" aria-label="Select all" checked={chosen > 0} indeterminate={chosen > 0 && chosen < selection.all.length}
                    onChange={() => selection.onChange(selection.all, chosen < selection.all.length)} />
                </label>
              </td>
            )}
            {columns.map(({ title, kind, value, order: rank }) => (
              <th key={title} class={kind} aria-sort={order?.title === title ? order.isDescending ? "descending" : "ascending" : undefined}>
                {order && (value ?? rank)
                  ? <button type="button" onClick={() => order.onChange(title)}>
                    {title}{order.title === title && (order.isDescending ? <ArrowDown /> : <ArrowUp />)}
                  </button>
                  : title}
              </th>
            ))}
            {actions && <th><span class="unseen">Actions</span></th>}
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <tr key={keyOf(row)} class={`${hrefOf ? "opens" : ""} ${selection?.chosen.has(keyOf(row)) ? "chosen" : ""}`} onClick={event => open(row, event)}>
              {selection && (
                <td class="choose">
                  <label>
                    <input type="checkbox" aria-label={`Select ${keyOf(row)}`} checked={selection.chosen.has(keyOf(row))}
                      onChange={event => selection.onChange([row], event.currentTarget.checked)} />
                  </label>
                </td>
              )}
              {columns.map(({ title, kind = "", isBrief, cell, value }, i) => (
                <td key={title} class={`${i === 0 ? "first" : ""} ${kind} ${isBrief ? "brief" : ""}`} data-title={title}>
                  <div>{(cell ?? value)?.(row)}</div>
                </td>
              ))}
              {actions && <td class="actions"><div class="buttons">{actions(row)}</div></td>}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A short list, usually in a card. */
export function Table<Row>(props: TableProps<Row>) {
  return props.rows.length === 0 ? <>{props.empty}</> : <Grid {...props} />;
}

interface ListProps<Row> extends TableProps<Row> {
  /** Distinguishes the filters of several lists in the address of one view. */
  id: string;
  /** What the text filter finds. */
  placeholder?: string;
  /** Parts of the list with a button each, after "All". */
  segments?: { value: string; title: string; has: (row: Row) => boolean }[];
  /** Further filters, each with a menu of its values. The menu also has the `further` ones, which no row may have. */
  filters?: { name: string; title: string; valuesOf: (row: Row) => string[]; further?: string[] }[];
  /** Lets the user select rows, and returns the actions for them. */
  bulk?: (chosen: Row[]) => Items;
}

const choicesOf = (values: string[]) => [...new Set(values)].filter(Boolean).sort(compare);

/** A list of any length with filters, an order and a selection. The address of the view keeps filters and order. */
export function List<Row>({ id, placeholder = "Filter", segments = [], filters = [], bulk, ...table }: ListProps<Row>) {
  const { columns, rows, keyOf } = table, [length, setLength] = useState(PAGE), [chosen, setChosen] = useState(new Set<string>());
  const [showsFilters, setShowsFilters] = useState<boolean>();
  const get = (name: string) => query.value.get(name) ?? "";
  if (rows.length === 0) return <div class="card">{table.empty}</div>;

  const terms = get(id).toLowerCase().split(/\s+/).filter(Boolean), segment = segments.find(s => s.value === get(`${id}-only`));
  const matches = (row: Row) => {
    const text = terms.length > 0 ? columns.map(column => column.value?.(row) ?? "").join(" ").toLowerCase() : "";
    return terms.every(term => text.includes(term));
  };
  const wanted = filters.map(filter => ({ ...filter, value: get(`${id}-${filter.name}`) }));
  const found = rows.filter(row => (segment?.has(row) ?? true) && wanted.every(f => !f.value || f.valuesOf(row).includes(f.value)) && matches(row));

  const by = get(`${id}-by`), isDescending = by.startsWith("-"), sorter = columns.find(column => column.title === by.replace(/^-/, "")) ?? columns[0];
  const sorted = found.map(row => ({ row, key: (sorter?.order ?? sorter?.value)?.(row) ?? "" }))
    .sort((a, b) => (isDescending ? -1 : 1) * compare(a.key, b.key)).slice(0, length).map(({ row }) => row);
  const sortBy = (title: string) => setQuery(`${id}-by`, `${title === sorter?.title && !isDescending ? "-" : ""}${title}`);

  const selected = found.filter(row => chosen.has(keyOf(row))), items = allowed(selected.length > 0 && bulk ? bulk(selected) : []);
  const choose = (some: Row[], isChosen: boolean) => {
    const keys = new Set(some.map(keyOf));
    setChosen(new Set(rows.map(keyOf).filter(key => keys.has(key) ? isChosen : chosen.has(key))));
  };

  // A later object can have the name of a selected one that was deleted.
  if (chosen.size > 0 && rows.filter(row => chosen.has(keyOf(row))).length < chosen.size) choose([], false);

  // A filter from the address must be visible, because it hides rows.
  const isOpen = showsFilters ?? (segment !== undefined || wanted.some(filter => filter.value));
  return (
    <div class="list stack" id={id}>
      <div class={`toolbar ${isOpen ? "" : "folded"}`}>
        <div class="control search">
          <Search /><input type="search" aria-label="Filter" placeholder={placeholder} value={get(id)} onInput={e => setQuery(id, e.currentTarget.value)} />
        </div>
        <div class="phone">
          <button type="button" class="button square" aria-label="Filters and order" aria-expanded={isOpen}
            onClick={() => setShowsFilters(!isOpen)}>
            <SlidersHorizontal />
          </button>
        </div>
        {segments.length > 0 && (
          <Segments label="Show" value={segment?.value ?? ""} onChange={value => setQuery(`${id}-only`, value)}
            options={[{ value: "", title: "All", count: rows.length }, ...segments.map(s => ({ ...s, count: rows.filter(s.has).length }))]} />
        )}
        <div class="buttons">
          {wanted.map(({ name, title, value, valuesOf, further = [] }) => (
            <select key={name} aria-label={title} value={value} onChange={event => setQuery(`${id}-${name}`, event.currentTarget.value)}>
              <Options of={[{ value: "", label: title }, ...choicesOf([...rows.flatMap(valuesOf), ...further, value])]} />
            </select>
          ))}
          <select class="phone" aria-label="Sort by" value={sorter?.title} onChange={event => setQuery(`${id}-by`, event.currentTarget.value)}>
            <Options of={columns.filter(column => column.value ?? column.order).map(({ title }) => ({ value: title, label: `Sort by ${title}` }))} />
          </select>
        </div>
      </div>
      <div class="card">
        {found.length === 0 ? <Empty icon={Search} title="Nothing matches these filters" /> : (
          <Grid {...table} rows={sorted} order={{ title: sorter?.title ?? "", isDescending, onChange: sortBy }}
            selection={bulk && { chosen, all: found, onChange: choose }} />
        )}
      </div>
      {found.length > length && <div><Button onClick={() => setLength(length + 5 * PAGE)}>Show more of {found.length}</Button></div>}
      {selected.length > 0 && (
        <div class="bulk" role="toolbar" aria-label="Actions for the selection">
          <b>{selected.length} selected</b>
          {items.slice(0, BAR_BUTTONS).map(item => <Button key={item.label} kind="plain" {...item} label={undefined} onClick={item.run}>{item.label}</Button>)}
          <Menu label="More actions" items={items.slice(BAR_BUTTONS)} />
          <Button kind="plain" icon={X} label="Clear the selection" onClick={() => setChosen(new Set())} />
        </div>
      )}
    </div>
  );
}
