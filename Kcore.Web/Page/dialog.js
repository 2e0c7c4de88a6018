import { h, update } from "./dom.js";

/**
 * Opens a dialog with a form. Shows errors and progress in it, and closes it when the action has succeeded.
 * @param title
 * @param fields
 * @param [label] of the button that starts the action. Without it, the dialog only informs.
 * @param {(form: import("./data.js").Form, report: (text: string) => void) => unknown} [act] returns the address of the page to show, if any
 * @param [danger]
 */
export function open(title, fields, label, act, danger) {
  const message = h("div", { role: "alert", class: "bad" }), progress = h("p", { role: "status", class: "quiet" });
  const submit = label && h("button", { type: "submit", class: danger ? "danger" : "primary" }, label);
  const leave = () => dialog.close(), close = h("button", { type: "button", onclick: leave }, label ? "Cancel" : "Close");
  const form = h("form", {
    method: "dialog", onchange: () => choose(form), oninput: () => choose(form), onsubmit: async event => {
      event.preventDefault();
      submit.disabled = true;
      close.textContent = "Continue in the background";
      message.replaceChildren();
      try {
        const page = await act(valuesOf(form), text => progress.replaceChildren(text));
        if (dialog.open && typeof page === "string") location.hash = page;
        dialog.close();
      } catch (error) {
        if (dialog.open) message.replaceChildren(...explain(error));
        else showError(error);
      }
      progress.replaceChildren();
      submit.disabled = false;
      close.textContent = "Cancel";
    },
  }, h("h2", null, title), fields, message, progress, h("div", { class: "buttons" }, close, submit));
  const dialog = h("dialog", { "aria-label": title, onclose: () => { removeEventListener("hashchange", leave); dialog.remove(); } }, form);
  // A double click opens one dialog. Two different errors are both shown.
  if ([...document.querySelectorAll("dialog")].some(d => d.ariaLabel === title && (label || d.textContent === dialog.textContent))) return;
  choose(form);
  addEventListener("hashchange", leave);
  document.body.append(dialog);
  dialog.showModal();
}

/** Spaces belong to a password. */
const valuesOf = form => Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, name === "password" ? value : value.trim()]));

const explain = error => [h("div", null, error.message), ...(error.details ?? []).map(d => h("div", null, d)),
  ...error.next ? [h("div", null, "Next: ", h("code", null, error.next))] : []];

export const showError = error => open("That did not work", explain(error));

export const field = (label, name, properties) => h("label", null, label, h("input", { name, autocomplete: "off", ...properties }));

export const choice = (label, name, options, selected) =>
  h("label", null, label, h("select", { name }, options.map(o => h("option", { value: o.value ?? o, selected: (o.value ?? o) === selected }, o.label ?? o))));

/**
 * Fields for some values of a choice only. With its other values, they are hidden, and not in the form.
 * @param name of the choice
 * @param values separated by spaces
 */
export const only = (name, values, ...fields) => h("fieldset", { "data-choice": name, "data-values": values }, fields);

/**
 * A warning that follows the values of the form.
 * @param {(form: import("./data.js").Form) => string | false} textOf
 */
export const hint = textOf => Object.assign(h("p", { class: "warn hint", role: "status" }), { textOf });

/** Shows the fields and the warnings that belong to the present values. */
function choose(form) {
  for (const part of form.querySelectorAll("fieldset[data-choice]")) part.hidden = part.disabled = !part.dataset.values.split(" ").includes(form.elements[part.dataset.choice].value);
  for (const warning of form.querySelectorAll(".hint")) update(warning, document.createTextNode(warning.textOf(valuesOf(form)) || ""));
}

const MIB = 2 ** 20, GIB = 2 ** 30;

/** A size as a user would type it. */
export const sizeText = bytes => bytes % GIB === 0 || bytes % MIB !== 0 ? String(bytes / GIB) : `${bytes / MIB}M`;

/** A field for a size in GiB, or with a unit. */
export const sizeField = (label, name, bytes, properties) => field(label, name,
  { required: true, placeholder: "4, or 512M", value: bytes && sizeText(bytes), ...properties });

/** The size in such a field. Undefined if the field is empty. The daemon reads sizes with a unit, and rejects other text. */
export const bytesOf = text => !text ? undefined : /^\d*[.,]?\d+$/.test(text) ? Math.round(text.replace(",", ".") * GIB) : text;

/** Shows what a change has not achieved. */
export const showWarnings = (name, warnings) => { if (warnings?.length) open(`${name} was changed, but`, warnings.map(text => h("p", null, text))); };

/**
 * Shows the warnings of an action that leads to another page. A change of the page closes all dialogs, so the warnings follow it.
 * @param {string} title of the dialog of the action. If the user has closed it, the page does not change.
 * @param {string} page
 * @param {string} result such as "web-01 was restored"
 * @param {Set<string>} warnings
 */
export function warnOnPage(title, page, result, warnings) {
  if (warnings.size === 0) return;
  const show = () => { open(`${result}, but`, [...warnings].map(text => h("p", null, text))); };
  if (location.hash === page || ![...document.querySelectorAll("dialog[open]")].some(d => d.ariaLabel === title)) show();
  else addEventListener("hashchange", show, { once: true });
}

/** Asks before something is deleted, and names what will be lost. */
export const confirmLoss = (title, losses, label, act) =>
  open(title, [h("p", null, "This will be lost:"), h("ul", null, losses.filter(Boolean).map(loss => h("li", null, loss)))], label, act, true);

/** The nodes that can take a network or an image now. */
export const alive = nodes => nodes.filter(n => n.status === "alive" && !n.witness).map(n => n.name);
