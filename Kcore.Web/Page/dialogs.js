import { h } from "./dom.js";
import { Refused, each, get, send, long, name as escape } from "./api.js";
import { bytesOf, choice, confirmLoss, field, hint, open, showWarnings, sizeField, sizeText } from "./dialog.js";
import { imageFields, imageList, imageOf } from "./images.js";
import { copied } from "./parts.js";

/** The node chooses the size of a new disk, if the user does not. */
export const sizes = (cpu, memoryBytes, diskBytes) => h("div", { class: "pair" },
  field("vCPUs", "cpu", { type: "number", min: 1, required: true, value: cpu }),
  sizeField("Memory (GiB, or 512M)", "memory", memoryBytes),
  sizeField("Disk in GiB", "disk", diskBytes, diskBytes ? {} : { required: false, placeholder: "automatic" }));

export const sizesOf = form => ({ cpu: Number(form.cpu), memoryBytes: bytesOf(form.memory), storageSizeBytes: bytesOf(form.disk) });

export const protection = value => choice("If its node fails", "protect", [
  { value: "", label: "it returns with the node" }, { value: "true", label: "it starts on another node, which keeps a replica of its disks" },
], value ? "true" : "");

/** @param more the details of the VM */
export function changeVm(vm, path, more, isOn) {
  open(`Change ${vm.name}`, [
    sizes(vm.cpu, vm.memoryBytes, vm.diskBytes),
    choice("After the VM has ended by itself", "restart", [{ value: "on-failure", label: "restart it after a crash" }, { value: "always", label: "restart it always, also if its guest has switched it off" }, { value: "never", label: "leave it off" }], more.restart),
    protection(more.copy),
    hint(form => Boolean(form.protect) && !more.copy && "Snapshots are not replicated to the other node."),
    h("p", { class: "quiet" }, "A disk can only grow.", isOn && " vCPUs and memory change at the next start."),
  ], "Change", async form => {
    const now = { ...sizesOf({ cpu: vm.cpu, memory: sizeText(vm.memoryBytes), disk: sizeText(vm.diskBytes) }), restart: more.restart,
      protect: Boolean(more.copy) };
    const changed = Object.entries({ ...sizesOf(form), restart: form.restart, protect: Boolean(form.protect) }).filter(([member, value]) => value !== now[member]);
    if (changed.length) await patchVm(vm, path, Object.fromEntries(changed));
  });
}

async function patchVm(vm, path, changes) {
  showWarnings(vm.name, (await send("PATCH", path, changes)).warnings);
}

export const ejectIsos = (vm, path) => patchVm(vm, path, { isos: [] });

/** Changes what the CD drives of a VM contain, and whether it boots from them. */
export async function changeIsos(vm, path, spec) {
  const { isos = [], boot = "disk", os } = spec;
  const images = await get(`/v1/images?targetNode=${escape(vm.node)}`).catch(() => []);
  open(`ISO files of ${vm.name}`, [
    ["First CD drive", "Second CD drive"].map((label, i) => imageFields(label, i, { placeholder: "empty", value: isos[i]?.image, sha256: isos[i]?.sha256 })), imageList(images),
    choice("At its next start, the VM tries first", "boot", [{ value: "disk", label: "the disk" }, { value: "iso", label: "the CD drives" }], boot),
    h(
      "p",
      { class: "quiet" },
      os
        ? "The running system sees a change of the files at once. To eject a file, clear its field."
        : "The VM gets its CD drives and a VNC console at its next start."),
  ], "Change", async (form, report) => {
    const isEqual = (a, b) => a.image === b.image && a.sha256 === b.sha256;
    const wanted = [0, 1].map(i => imageOf(form, i)).filter(i => i.image), isSame = wanted.length === isos.length && wanted.every((w, i) => isEqual(w, isos[i]));

    // The node downloads new files first, which can take long. Their digests then name them.
    for (const iso of wanted.filter(w => !isos.some(i => isEqual(w, i)))) iso.sha256 = (await long("/v1/images", { ...iso, targetNode: vm.node }, report)).image.sha256;
    await patchVm(vm, path, { isos: isSame ? undefined : wanted, boot: form.boot === boot ? undefined : form.boot });
  });
}

/** @param action `stop` or `restart` */
export function stopVms(names, action) {
  const verb = action === "stop" ? "Shut down" : "Restart";
  open(`${verb} ${names.join(", ")}?`, choice("How", "force", [
    { value: "", label: "ask the guest, and wait up to 90 s" }, { value: "true", label: "switch off at once, as in a power failure" },
  ], ""), verb, async form => {
    await each(names, name => send("POST", `/v1/vms/${escape(name)}/${action}`, form.force ? { force: true } : {}));
  });
}

export async function addNode() {
  const { token } = await send("POST", "/v1/cluster/token");
  open("Add a node", [
    h("p", null, "Install the package kcore on the new machine. Then run there, as root:"), copied(`kctl node install --token ${token}`),
    h("p", { class: "quiet" }, "The token contains the key of the cluster, so keep it secret."),
  ]);
}

/** A node that is alive leaves by itself. That is refused while it has guests. A dead one is removed with everything on it. */
export function removeNode(data, { name, status }) {
  const isAlive = status === "alive", guests = [...new Set([...data.vms, ...data.nics].filter(g => g.node === name).map(g => g.name))];
  confirmLoss(`Remove ${name} from the cluster?`, ["its membership. To return, it needs: kctl node reset", ...isAlive ? [] : guests.map(g => `${g}, and its addresses`)], "Remove", async () => {
    if (!isAlive && (await get("/v1/nodes")).some(n => n.name === name && n.status === "alive")) throw new Refused({ message: `${name} is alive again. To remove it nevertheless, close this question and begin again` });
    await (isAlive ? send("POST", `/v1/node/leave?targetNode=${escape(name)}`, {}) : send("DELETE", `/v1/nodes/${escape(name)}?force=true`));
    return "#/nodes";
  });
}
