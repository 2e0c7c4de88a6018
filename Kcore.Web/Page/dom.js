// Creates elements. Text always becomes a text node, so names chosen by users are never interpreted as HTML.

const SVG = "http://www.w3.org/2000/svg";

/** Matches narrow screens, at the same width as the style sheet. */
export const phone = matchMedia("(max-width: 600px)");

function build(element, properties, children) {
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith("on")) listen(element, name.slice(2), value);
    else if (name === "value") element.value = value;
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(Infinity).filter(isShown));
  return element;
}

const isShown = child => child !== null && child !== undefined && child !== false;

/** Sets the only handler of an event. Unlike a listener, it can be replaced. */
function listen(element, type, handler) {
  element.handlers ??= {};
  if (!(type in element.handlers)) element.addEventListener(type, event => element.handlers[type]?.(event));
  element.handlers[type] = handler;
}

export const h = (tag, properties, ...children) => build(document.createElement(tag), properties, children);

export const svg = (tag, properties, ...children) => build(document.createElementNS(SVG, tag), properties, children);

/**
 * Changes the content of an element to the given one. Elements that are in both stay, so that a click, the keyboard focus, selected text and the position in a list
 * survive an update. Elements with different ids are never the same.
 */
export function update(element, ...children) {
  const made = children.flat(Infinity).filter(isShown), present = [...element.childNodes];
  made.forEach((child, i) => {
    if (i >= present.length) element.append(child);
    else if (isSame(present[i], child)) adopt(present[i], child);
    else present[i].replaceWith(child);
  });
  present.slice(made.length).forEach(child => child.remove());
}

const isSame = (a, b) => a.nodeName === b.nodeName && (a.id ?? "") === (b.id ?? "");

function adopt(element, made) {
  if (element.nodeType === Node.TEXT_NODE) {
    if (element.data !== made.data) element.data = made.data;
    return;
  }
  for (const { name } of [...element.attributes]) if (name !== "style" && !made.hasAttribute(name)) element.removeAttribute(name);
  for (const { name, value } of made.attributes) if (name !== "style" && element.getAttribute(name) !== value) element.setAttribute(name, value);
  if (element.style.cssText !== made.style.cssText) element.style.cssText = made.style.cssText;
  if (element instanceof HTMLInputElement) {
    element.checked = made.checked;
    if (element !== document.activeElement) element.value = made.value;
  }
  for (const type of Object.keys({ ...element.handlers, ...made.handlers })) listen(element, type, made.handlers?.[type]);
  update(element, ...made.childNodes);
}

export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  while (bytes >= 1023.95 && unit < units.length - 1) { bytes /= 1024; unit++; }
  return `${unit === 0 ? Math.round(bytes) : bytes.toFixed(bytes < 10 ? 1 : 0)} ${units[unit]}`;
}

export function age(time) {
  const seconds = Math.max(0, (Date.now() - new Date(time)) / 1000);
  return seconds < 120 ? `${Math.floor(seconds)}s` : seconds < 7200 ? `${Math.floor(seconds / 60)}m` : seconds < 172800 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86400)}d`;
}

export const percent = (part, whole) => whole > 0 ? Math.round(100 * part / whole) : 0;

/** The colour class of a state. */
export const tone = state =>
  ["Ready", "Running", "alive", "held", "done"].includes(state) ? "good"
    : ["Failed", "failed", "Invalid", "dead", "suspect", "Unknown", "Paused", "orphaned", "left"].includes(state) ? "bad"
      : "quiet";

export const state = text => h("span", { class: tone(text) }, text);

export function bar(part, whole, label) {
  const share = percent(part, whole), filled = h("span", { class: share >= 90 ? "full" : null });
  filled.style.width = `${Math.min(share, 100)}%`;
  return h("div", { class: "bar", role: "img", "aria-label": `${label}: ${share} %` }, filled);
}
