// The web page. Each view is a function of the data, which is read again after every event and every few seconds.

import { h, age, phone, update } from "./dom.js";
import { get } from "./api.js";
import { isHttps, openSocket } from "./connection.js";
import { MILLISECONDS_PER_NODE } from "./parts.js";
import { enter } from "./session.js";
import { runningTasks } from "./tasks.js";
import { views } from "./views.js";

const INTERVAL = 3000, PAUSE = 300;

/** Together at most 5 s. After that, the page shows that the daemon does not answer. */
const PULSE = 2000, PULSE_LIMIT = 3000;

const [view, menu, opener, connection, warning, running] = ["view", "menu", "opener", "connection", "lost", "running"].map(id => document.getElementById(id));

/** What the daemon has answered last, at the time `at`. As long as `lost` has an error, all of it is old. */
const data = { at: null, lost: null, status: null, nodes: [], networks: [], vms: [], nics: [], usage: { nodes: [], missing: [] }, events: [] };
let live = null, seen = 0, isBusy = false, isDue = false, timer = 0, detailsAt = -Infinity;

const route = () => {
  const [page, ...rest] = location.hash.replace(/^#\/?|\?.*/g, "").split("/").map(decodeURIComponent);
  // Bookmarks of older versions have "#/hosts".
  return { page: page === "hosts" ? "nodes" : page || "overview", name: rest.join("/") };
};

/** Draws the current view. Views with a connection of their own, such as a console, are drawn once. */
export function draw(isNew = false) {
  const { page, name } = route();
  const make = views[page] ?? views.overview;
  if (isNew) {
    live?.close();
    live = null;
    opener.ariaExpanded = "false";
  }
  update(menu, Object.entries(views).filter(([, v]) => v.title).map(([id, v]) => h("a", { href: `#/${id}`, id: `menu-${id}`, "aria-current": id === page ? "page" : null }, v.title)));
  update(warning, data.lost && explain(data.lost));
  warning.hidden = !data.lost;
  const tasks = data.status ? runningTasks(data, () => draw()) : [];
  update(running, tasks);
  running.hidden = tasks.length === 0;
  view.dataset.page = page;
  view.className = data.lost ? "old" : "";
  if (live) return;
  const made = data.status || make.isLive
    ? make.draw(data, name, { redraw: () => draw() })
    : h("p", null, data.lost ? "Nothing is known yet." : "Loading …");
  live = made.close ? made : null;
  const content = h("div", null, made.element ?? made);
  if (data.lost) for (const button of content.querySelectorAll("button.button")) button.disabled = true;
  if (isNew) view.replaceChildren();
  const focused = document.activeElement.id;
  update(view, ...content.childNodes);

  // A row that has moved is a new element.
  if (focused && document.activeElement === document.body) document.getElementById(focused)?.focus({ preventScroll: true });
  if (isNew) {
    document.title = `${name || make.title} – Kcore`;
    view.focus({ preventScroll: true });
    window.scrollTo(0, 0);
  }
}

/** Says why the data is old, and how old. */
function explain(error) {
  const isEnded = error instanceof TypeError, server = isHttps ? location.host : "kctl ui";
  return [
    h("strong", null, "Old data: ", isEnded ? `there is no connection to ${server}`
      : error.name === "TimeoutError" ? "kcored does not answer" : error.message),
    h("p", null, data.at && ["This page shows the state of ", h("b", null, data.at.toLocaleTimeString()), h("span", { "aria-live": "off" }, ` (${age(data.at)} ago). `)], "It continues by itself when there is an answer."),
    h("p", null, "Next: ", h("code", null, isEnded && !isHttps ? "kctl ui" : error.next ?? "systemctl status kcored")),
  ];
}

function lose(error) {
  data.lost = error;
  draw();
}

/** Asks whether the daemon answers at all. To read all data can take longer, because some of it comes from other nodes. */
async function pulse() {
  if (document.hidden) return;
  try {
    await get("/v1/version", PULSE_LIMIT);
    if (data.lost) refresh();
  } catch (error) { lose(error); }
}

async function refresh() {
  if (document.hidden) return;
  if (isBusy) { isDue = true; return; }
  isBusy = true;
  const begun = performance.now();
  try {
    const { page } = route();
    const [status, nodes, networks, vms, nics] = await Promise.all(["/v1/status", "/v1/nodes", "/v1/networks?all=true", "/v1/vms", "/v1/nics"].map(path => get(path)));
    Object.assign(data, { at: new Date(), lost: null, status, nodes, networks, vms, nics });
    connection.textContent = `on ${status.node}`;
    draw();
    if (!performance.getEntriesByName("first-view").length) performance.mark("first-view");
    if (["overview", "nodes", "vms", "events"].includes(page) && begun - detailsAt >= nodes.length * MILLISECONDS_PER_NODE) {
      detailsAt = begun;
      const hasEvents = page === "overview" || page === "events";
      const [usage, { events }] = await Promise.all([get("/v1/usage?all=true"), hasEvents ? get("/v1/events/recent?all=true&limit=500&brief=true") : data]);
      Object.assign(data, { usage, events });
      draw();
    }
  } catch (error) { lose(error); } finally { isBusy = false; }
  if (isDue) soon(performance.now() - begun);
}

/** Reads the data again after a change. Waits longer if that takes long, so that the browser stays fast. */
function soon(pause = 0) {
  isDue = false;
  timer ||= setTimeout(() => { timer = 0; refresh(); }, Math.max(PAUSE, pause));
}

/** Follows the events of the node, so that changes appear at once. */
async function follow() {
  seen ||= (await get("/v1/events/recent?limit=1").catch(() => null))?.events[0]?.sequence ?? 0;
  const socket = openSocket(`v1/events?follow=true&since=${seen}`);
  socket.onmessage = message => { seen = JSON.parse(message.data).sequence; soon(); };
  socket.onclose = () => { pulse(); setTimeout(follow, INTERVAL); };
}

// The address names the page, so the link must not change it.
document.querySelector(".skip").addEventListener("click", event => { event.preventDefault(); view.focus(); });
opener.addEventListener("click", () => { opener.ariaExpanded = String(opener.ariaExpanded !== "true"); });
if (await enter()) {
  addEventListener("hashchange", () => { detailsAt = -Infinity; draw(true); refresh(); });
  addEventListener("changed", refresh);
  phone.addEventListener("change", () => draw());
  setInterval(refresh, INTERVAL);
  setInterval(pulse, PULSE);
  document.addEventListener("visibilitychange", refresh);
  draw(true);
  refresh();
  follow();
}
