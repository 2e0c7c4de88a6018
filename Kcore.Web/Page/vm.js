// The page of one VM.

import { h, age, size, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { backupsOf } from "./backups.js";
import { loadOf } from "./chart.js";
import { copyVm } from "./copy.js";
import { isOff, isOn, namesOf } from "./data.js";
import { changeIsos, changeVm, ejectIsos, stopVms } from "./dialogs.js";
import { disksOf } from "./disks.js";
import { eventsOfVm, recentEvents } from "./events.js";
import { editLabels, labelLinks } from "./labels.js";
import { changeLogin } from "./login.js";
import { moveVm } from "./move.js";
import { nicsOf } from "./nics.js";
import { button, copied, details, head, link, read } from "./parts.js";
import { reachOf } from "./reach.js";
import { renameVm } from "./rename.js";
import { snapshotsOf } from "./snapshots.js";
import { progressText } from "./tasks.js";
import { deleteVms, memoryOf, processorsOf } from "./vms.js";

/** @import { Data } from "./data.js" */

/**
 * How users of the VM log in. Images of distributions have a user with the name of the distribution.
 * @param {string} name
 * @param {Kcore.VmDetail} more
 */
function login(name, { disks, nics: [first] }) {
  const user = /^([^-/]+)-[^/]*$/.exec(disks[0]?.image ?? "")?.[1];
  return first?.address
    && [copied(user ? `ssh ${user}@${first.address.split("/")[0]}` : `kctl ssh ${name}`), copied(`${name}.${first.network}.kcore.internal`)];
}

/**
 * @param {Kcore.VmSummary} summary
 * @param {Kcore.VmCopyInfo | undefined} copy
 */
function protectionOf(summary, copy) {
  if (!copy) return "no";
  if (copy.isComplete) return ["yes: node ", link("nodes", copy.node), " starts the VM if its node fails"];
  return h("span", { class: "warn" }, copy.reason ? `no: ${copy.reason}`
    : copy.progress ? `no: ${progressText(copy.progress)}`
    : summary.state === "Stopped" ? "not while it is stopped" : "no: its replica is not complete yet");
}

/**
 * @param {Kcore.VmSummary} summary
 * @param {Kcore.VmDetail | undefined} more
 * @param {string} path The route of the VM.
 */
const facts = (summary, more, path) => h("section", { class: "card", id: "facts" }, details([
  ["State", [state(summary.state), summary.reason && `: ${summary.reason}`, more?.startedAt && summary.state === "Running" && ` for ${age(more.startedAt)}`]],
  ["Progress", more?.progress && progressText(more.progress)],
  ["Address", summary.address && [copied(summary.address), summary.ipv6Address && copied(summary.ipv6Address)]],
  ["Log in", more && [
    login(summary.name, more), button("Change keys or password", () => changeLogin(summary.name, path, more.spec?.sshKeys ?? []), { class: "button small" }),
  ]],
  ["Description", [
    summary.description && h("div", null, summary.description), labelLinks(summary),
    more && button("Edit", () => editLabels(summary, path), { class: "button small", "aria-label": "Edit description and labels" }),
  ]],
  ["Warnings", more?.warnings?.map(text => h("div", { class: "warn" }, text))],
  ["Node", link("nodes", summary.node)],
  ["Protected", more && protectionOf(summary, more.copy)],
  ["vCPUs", processorsOf(summary)], ["Memory", memoryOf(summary)],
  ["Disk", more?.disks.slice(0, 1).map(d => `${size(d.usedBytes)} of ${size(d.sizeBytes)} used${d.image ? `, from ${d.image}` : ""}`)],
  ["ISO files", more?.spec?.isos && [
    more.spec.isos.map(iso => h("div", null, iso.image)), button("Eject", () => ejectIsos(summary, path), { class: "button small" }),
  ]],
  ["Hypervisor", more?.hypervisor], ["Restart", more?.restart], ["Created", more && `${age(more.createdAt)} ago`],
]));

/**
 * @param {Data} data
 * @param {string} address The name of the VM, with its node after an `@` if several nodes have one with this name.
 * @param {() => void} redraw
 */
export function vm(data, address, redraw) {
  const [plain = "", node] = address.split("@"), summary = data.vms.find(v => v.name === plain && (!node || v.node === node));
  if (!summary) return [head(address), h("p", null, "There is no such virtual machine."), backupsOf(data, plain, redraw)];
  const name = namesOf(data.vms)(summary), path = `/v1/vms/${escape(name)}`, runs = isOn(summary);

  /** @type {Kcore.VmDetail | undefined} */
  const more = read(path, redraw).value;
  const events = eventsOfVm(plain, redraw);
  return [
    head(plain,
      isOff(summary) && button("Start", () => send("POST", `${path}/start`), { class: "button primary" }),
      h("a", { class: runs ? "button primary" : "button", href: `#/console/${escape(name)}` }, runs ? "Console" : "Last output"),
      more?.spec?.os && runs && h("a", { class: "button", href: `#/screen/${escape(name)}` }, "VNC console"),
      runs && [button("Shut down", () => stopVms([name], "stop")), button("Restart", () => stopVms([name], "restart"))],
      summary.state !== "Unknown" && [
        button("Change", () => changeVm(summary, path, more, runs), { disabled: !more }),
        more?.spec && button("ISO files", () => changeIsos(summary, path, more.spec)),
        data.nodes.length > 1 && button("Move", () => moveVm(data, summary, more?.nics ?? [])),
        button("Clone", () => copyVm(data, summary, path, more?.snapshots ?? []), { disabled: !more }),
        button("Rename", () => renameVm(summary, path)),
      ],
      button("Delete", () => deleteVms(data, [summary], true), { class: "button danger" })),
    h("div", { class: "columns" }, facts(summary, more, path), runs && loadOf(summary, summary.untilRestart ?? summary, redraw)),
    h("div", { class: "columns" }, nicsOf(data, summary, path, more?.nics), reachOf(data, summary, redraw)),
    h("div", { class: "columns" }, disksOf(summary, name, path, redraw), more && snapshotsOf(data, summary, path, more, redraw)),
    backupsOf(data, plain, redraw),
    events.length > 0 && recentEvents(data, events),
  ];
}
