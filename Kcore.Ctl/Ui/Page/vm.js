import { h, age, plain as words, size, state } from "./dom.js";
import { each, send, name as escape } from "./api.js";
import { button, copied, details, eventList, eventsOf, head, link, read } from "./parts.js";
import { nicsOf } from "./nics.js";
import { table } from "./table.js";
import { history } from "./chart.js";
import { confirmLoss } from "./dialog.js";
import { changeIsos, changeVm, ejectIsos, moveVm, stopVms } from "./dialogs.js";
import { backupsOf } from "./backups.js";
import { disksOf } from "./disks.js";
import { snapshotsOf } from "./snapshots.js";

const isOn = vm => ["Running", "Starting", "Paused", "Stopping"].includes(vm.state);

/** Returns a function that gives the name that the daemon needs: with the host, if several hosts have a VM with this name. */
function namesOf(vms) {
  const seen = new Set(), repeated = new Set(vms.map(v => v.name).filter(name => seen.has(name) || !seen.add(name)));
  return vm => repeated.has(vm.name) ? `${vm.name}@${vm.node}` : vm.name;
}

export function vmTable(data, rows, redraw, id = "vms") {
  const fullName = namesOf(data.vms), path = vm => `/v1/vms/${escape(fullName(vm))}`;
  return table(id, [
    { title: "Name", value: r => r.name, cell: r => link("vms", fullName(r)) },
    { title: "State", value: r => r.state, cell: r => [state(r.state), r.reason && h("div", { class: "quiet", title: r.reason }, words(r.reason))], text: true, isGroup: true },
    { title: "Host", value: r => r.node, cell: r => link("hosts", r.node) },
    { title: "Address", value: r => r.address ?? "" },
    { title: "Processors", value: r => r.cpu, number: true },
    { title: "Memory", value: r => r.memoryBytes, cell: r => size(r.memoryBytes), number: true },
    { title: "Disk", value: r => r.diskBytes, cell: r => size(r.diskBytes), number: true },
  ], rows, redraw, "There are no virtual machines.", {
    key: fullName,
    actions: chosen => {
      const off = chosen.filter(r => !isOn(r)), on = chosen.filter(isOn);
      return [
        off.length > 0 && button("Start", () => each(off, r => send("POST", `${path(r)}/start`))),
        on.length > 0 && button("Shut down", () => stopVms(on.map(fullName), "stop")),
        button("Delete", () => confirmLoss(`Delete ${chosen.length} virtual machines?`, chosen.map(r => `${r.name} with its disk (${size(r.diskBytes)}) and everything on it`), "Delete",
          () => each(chosen, r => send("DELETE", `${path(r)}?force=true`))), { class: "button danger" }),
      ];
    },
  });
}

/** How users of the VM log in. Images of distributions have a user with the name of the distribution. */
function login(name, more) {
  const user = /^([^-/]+)-[^/]*$/.exec(more.disks[0]?.image)?.[1], first = more.nics[0];
  return first?.address && [copied(`${name}.${first.network}.kcore.internal`), copied(user ? `ssh ${user}@${first.address.split("/")[0]}` : `kctl ssh ${name}`)];
}

const protectionOf = copy => copy.isComplete ? ["yes: ", link("hosts", copy.node), " starts it if its host fails"]
  : copy.reason ? h("span", { class: "warn" }, `no: ${copy.reason}`)
  : `no: the disk is being copied${copy.progress?.totalBytes ? `, ${size(copy.progress.doneBytes)} of ${size(copy.progress.totalBytes)}` : ""}`;

/** The page of one VM. */
export function vm(data, address, { redraw }) {
  const [plain, node] = address.split("@"), summary = data.vms.find(v => v.name === plain && (!node || v.node === node));
  if (!summary) return [head(address), h("p", null, "There is no such virtual machine."), backupsOf(plain, redraw)];
  const name = namesOf(data.vms)(summary), path = `/v1/vms/${escape(name)}`, runs = isOn(summary), more = read(path, redraw).value;
  const figures = runs ? read(`/v1/usage/history?guest=${escape(plain)}&targetNode=${escape(summary.node)}`, redraw).value : null;
  const events = eventsOf(summary.node, redraw, plain), bound = more?.nics.find(nic => data.networks.some(n => n.name === nic.network && n.type === "nat"));
  const lost = [
    `the disk (${size(summary.diskBytes)}) with everything on it`,
    ...(more?.nics ?? []).filter(n => n.address).map(n => `the address ${n.address} on ${n.network}`),
    more?.snapshots?.length > 0 && `${more.snapshots.length} snapshots`,
    runs && "what the running machine has not saved",
  ];
  return [
    head(plain,
      !runs && summary.state !== "Moving" && button("Start", () => send("POST", `${path}/start`)),
      runs && button("Shut down", () => stopVms([name], "stop")),
      runs && button("Restart", () => stopVms([name], "restart")),
      h("a", { class: "button", href: `#/console/${escape(name)}` }, runs ? "Console" : "Last output"),
      more?.spec?.os && runs && h("a", { class: "button", href: `#/screen/${escape(name)}` }, "Screen"),
      more?.spec && button("ISO files", () => changeIsos(summary, path, more.spec)),
      button("Change", () => changeVm(summary, path, more, runs), { disabled: !more }),
      data.nodes.length > 1 && button("Move", () => moveVm({ ...summary, name, bound }, runs, data.nodes)),
      button("Delete", () => confirmLoss(`Delete ${plain}?`, lost, "Delete", async () => (await send("DELETE", `${path}?force=true`)).keptDisks ? "#/disks" : "#/vms"), { class: "button danger" })),
    h("section", { class: "card" }, details([
      ["State", [state(summary.state), summary.reason && `: ${words(summary.reason)}`]], ["Host", link("hosts", summary.node)], ["Processors", summary.cpu], ["Memory", size(summary.memoryBytes)],
      ["Log in", more && login(plain, more)],
      ["Hypervisor", more?.hypervisor], ["Restart", more?.restart], ["Created", more && `${age(more.createdAt)} ago`], ["Running for", more?.startedAt && runs && age(more.startedAt)],
      ["Progress", more?.progress && `${more.progress.what}: ${size(more.progress.doneBytes)}${more.progress.totalBytes ? ` of ${size(more.progress.totalBytes)}` : ""}`
        + (more.progress.throttlePercent ? `, guest slowed by ${more.progress.throttlePercent} %` : "")],
      ["Disk", more?.disks.slice(0, 1).map(d => `${size(d.usedBytes)} of ${size(d.sizeBytes)} used${d.image ? `, from ${d.image}` : ""}`)],
      ["ISO files", more?.spec?.isos && [more.spec.isos.map(i => h("div", null, i.image)), button("Eject", () => ejectIsos(summary, path))]],
      ["Protected", more?.copy && protectionOf(more.copy)],
      ["Warnings", more?.warnings?.length ? more.warnings.map(w => h("div", { class: "warn" }, w)) : null],
    ])),
    disksOf(summary, name, path, redraw),
    h("div", { class: "columns" }, backupsOf(plain, redraw), snapshotsOf(summary, path, more?.snapshots),
      events.length > 0 && h("section", { class: "card" }, h("h2", null, "Recent events"), eventList(data, events))),
    h("div", { class: "columns" }, nicsOf(summary, path, more?.nics, data.networks), figures && history(figures, summary.cpu)),
  ];
}
