// The dialog that moves VMs to another node.

import { h } from "./dom.js";
import { begin, each, long, name as escape } from "./api.js";
import { isOn, namesOf } from "./data.js";
import { choice, open } from "./dialog.js";
import { quiet } from "./list.js";
import { nodesWithRoom } from "./room.js";

/** @import { Data } from "./data.js" */

/**
 * Says what to do if a network binds the VM to its node. Otherwise asks where to move it.
 * @param {Data} data
 * @param {Kcore.VmSummary} vm
 * @param {{ network: string }[]} nics
 */
export function moveVm(data, vm, nics) {
  const bound = nics.find(nic => data.networks.some(n => n.name === nic.network && n.type === "nat")), shared = data.networks.find(n => n.type === "vxlan");
  if (!bound) return moveVms(data, [vm]);
  return open(`${vm.name} cannot move`, [
    h("p", null, `Its network ${bound.network} exists on one node only.`),
    h("p", null, shared ? `Attach a NIC on ${shared.name}` : "Create a vxlan network and attach a NIC on it", `, then detach the NIC on ${bound.network}.`),
  ]);
}

/**
 * The dialog follows the move of one VM. Several moves all begin at once as tasks, because a queue in the browser would end with the tab.
 * @param {Data} data
 * @param {Kcore.VmSummary[]} vms
 */
export function moveVms(data, vms) {
  const fullName = namesOf(data.vms), [only] = vms.length === 1 ? vms : [], waiting = [...vms];
  const nodes = nodesWithRoom(data).filter(n => vms.some(vm => vm.node !== n.value));

  /** @param {Kcore.VmSummary} vm */
  const pathOf = vm => `/v1/vms/${escape(fullName(vm))}/move`;
  open(`Move ${only?.name ?? `${vms.length} virtual machines`} to another node`, [
    !only && h("p", null, vms.map(fullName).join(", ")),
    choice("Node", "to", [{ value: "", label: "the one with the most free memory" }, ...nodes], ""),
    vms.some(isOn)
      && choice("While a VM moves", "offline", [{ value: "", label: "it continues" }, { value: "true", label: "it is shut down, and starts there" }], ""),
    quiet("A VM keeps its disks and its addresses."),
  ], "Move", async (form, report) => {
    const request = { to: form.to || undefined, offline: form.offline ? true : undefined };
    if (only) return long(pathOf(only), request, report);
    await each(waiting, async (/** @type {Kcore.VmSummary} */ vm) => { if (vm.node !== form.to) await begin(pathOf(vm), request); });
    return "#/tasks";
  });
}
