// The problems and warnings of the overview. They are those of `kctl status`, in the words of the daemon.

import { h } from "./dom.js";
import { count } from "./data.js";
import { link } from "./parts.js";

/** @import { Data } from "./data.js" */
/** @typedef {{ text: string, severity?: string, next?: string, details?: string[] }} Finding */

const NAMES_MAX = 10;

/**
 * A daemon with an older version lists the failed VMs of other nodes only in `degraded`.
 * @param {Kcore.StatusReport} status
 * @returns {Finding[]}
 */
function findingsOf({ findings = [], degraded }) {
  const known = new Set(findings.map(f => f.text)), isOlder = findings.every(f => f.kind === undefined);
  return [...findings, ...degraded.filter(text => isOlder && !known.has(text)).map(text => ({ text }))];
}

/**
 * Makes links of the nodes and VMs that a text names. The text stays the same.
 * @param {Data} data
 * @param {string} text
 */
const linked = (data, text) => text.split(/(?<=\b(?:node|VM) '?)([\w-]+(?:\.[\w-]+)*)/).map((part, i, parts) => {
  if (i % 2 === 0) return part;
  const isNode = /node '?$/.test(parts[i - 1] ?? "");
  return (isNode ? data.nodes : data.vms).some(known => known.name === part) ? link(isNode ? "nodes" : "vms", part) : part;
});

/**
 * Links to the first VMs of a list.
 * @param {Kcore.VmSummary[]} vms
 */
export const vmLinks = vms => [
  vms.slice(0, NAMES_MAX).map((vm, i) => [i > 0 && ", ", link("vms", vm.name)]), vms.length > NAMES_MAX && ` and ${vms.length - NAMES_MAX} more`,
];

/**
 * Warnings have a list of their own, so that they do not count as problems.
 * @param {Data} data
 */
export function problems(data) {
  const found = findingsOf(data.status), warnings = found.filter(f => f.severity === "warning"), failures = found.filter(f => f.severity !== "warning");

  /** @type {(kind: string, tone: string, some: Finding[]) => unknown} */
  const section = (kind, tone, some) => some.length > 0 && h("section", { class: `card problems ${tone}`, id: `${kind}s` },
    h("h2", { class: tone }, count(some.length, kind)),
    h("ul", null, some.map(f => h("li", null, h("span", null, linked(data, f.text)), f.next && [" → ", h("code", null, f.next)],
      (f.details ?? []).map(line => h("div", null, linked(data, line)))))));
  return [
    found.length === 0 && !data.lost && h("section", { class: "card good", id: "problems" }, "No problems."),
    section("problem", "bad", failures), section("warning", "warn", warnings),
  ];
}
