import { h, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { networkChoices } from "./create.js";
import { card, list } from "./list.js";
import { button, link } from "./parts.js";
import { choice, field, open, showWarnings } from "./dialog.js";

const inform = (vm, nic) => showWarnings(vm.name,
  [...nic.reason ? [`the NIC on ${nic.network} is ${nic.state}: ${nic.reason}`] : [], ...nic.warnings ?? []]);

/** The NICs of a VM, for its page. @param path the route of the VM */
export function nicsOf(data, vm, path, nics) {
  const free = networkChoices(data).filter(network => nics?.every(n => n.network !== network.value));
  return nics && card("nics", "Networks",
    free.length > 0 && button("Attach a NIC", () => open(`Attach a NIC to ${vm.name}`, [
      choice("Network", "network", free), field("Address", "ip", { placeholder: "the next free one" }), field("MAC", "mac", { placeholder: "chosen by Kcore" }),
      h("p", { class: "quiet" }, "The system in the VM configures the NIC at its next start. Until then, configure it there yourself, for example by DHCP."),
    ], "Attach", async form => inform(vm, await send("POST", `${path}/nics`,
      { network: form.network, ip: form.ip || undefined, macAddress: form.mac || undefined })))),
    list(["Network", "Address", "State"], nics.map(n => ({
      cells: [
        link("networks", n.network), [n.address ?? "no address yet", n.ipv6Address && h("div", null, n.ipv6Address), h("div", { class: "quiet" }, n.mac)],
        [state(n.state), n.reason && h("div", { class: "quiet", title: n.reason }, n.reason)],
      ],
      actions: n.state !== "Detaching" && nics.filter(other => other.state !== "Detaching").length > 1
        && button("Detach", () => open(`Detach ${vm.name} from ${n.network}?`,
        h("p", null, `The VM loses ${n.address ? `the address ${n.address}` : "this NIC"}, also while it runs.`), "Detach",
        async () => inform(vm, await send("DELETE", `${path}/nics/${escape(n.network)}`)), true), { id: `detach-nic-${n.network}` }),
    }))));
}
