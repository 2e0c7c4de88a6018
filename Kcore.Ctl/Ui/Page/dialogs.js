import { h } from "./dom.js";
import { Refused, each, get, send, long, name as escape } from "./api.js";
import { alive, bytesOf, choice, confirmLoss, field, only, open, showWarnings, sizeField } from "./dialog.js";
import { disksIn, furtherDisks } from "./disks.js";
import { imageFields, imageList, imageOf } from "./images.js";
import { copied } from "./parts.js";

/** @param diskBytes the present size. The host chooses that of a new disk, if the user does not */
const sizes = (cpu, memoryBytes, diskBytes) => h("div", { class: "pair" },
  field("Processors", "cpu", { type: "number", min: 1, required: true, value: cpu }),
  sizeField("Memory in GiB", "memory", memoryBytes),
  sizeField("Disk in GiB", "disk", diskBytes, diskBytes ? { minBytes: diskBytes } : { required: false, placeholder: "automatic" }));

const sizesOf = form => ({ cpu: Number(form.cpu), memoryBytes: bytesOf(form.memory), storageSizeBytes: bytesOf(form.disk) });

export async function createVm(data) {
  const images = await get("/v1/images").catch(() => []);

  // First the network that most guests use.
  const guests = network => data.nics.filter(n => n.network === network).length;
  const networks = [...new Set([...data.networks.filter(n => !n.conflict && n.type !== "routed").map(n => n.name), "default"])].sort((a, b) => guests(b) - guests(a));
  open("Create a virtual machine", [
    field("Name", "name", { required: true, maxlength: 63, autofocus: true }),
    choice("Start from", "source", [
      { value: "cloud", label: "a cloud image, without a screen" }, { value: "disk", label: "another disk image, with a screen" }, { value: "iso", label: "an ISO file that installs a system" },
    ], "cloud"),
    imageFields("Image or ISO file", "", { required: true }), imageList(images),
    only("source", "iso", imageFields("Second ISO file, for example with drivers", 2, { placeholder: "none" })),
    only("source", "disk iso", choice("System", "os", [{ value: "linux", label: "Linux" }, { value: "windows", label: "Windows" }, { value: "other", label: "one without drivers for virtio" }], "linux"),
      only("os", "windows", h("p", { class: "quiet" }, "The VM has a TPM, which Windows 11 needs, if this package is installed on its host: ", h("code", null, "swtpm")))),
    choice("Firmware", "firmware", [{ value: "", label: "what the image needs" }, { value: "uefi", label: "UEFI" }, { value: "secure-boot", label: "UEFI with Secure Boot" }, { value: "bios", label: "BIOS" }], ""),
    choice("Network", "network", networks, networks[0]),
    sizes(2, 2 * 2 ** 30),
    furtherDisks(),
    choice("Host", "node", alive(data.nodes), data.status.node),
    data.nodes.length > 2 && protection(false),
    h("label", null, "Public SSH keys, one per line", h("textarea", { name: "keys", rows: 3, value: localStorage.getItem("keys") ?? "", placeholder: "ssh-ed25519 …", spellcheck: "false" })),
  ], "Create", async (form, report) => {
    const keys = form.keys.split("\n").map(k => k.trim()).filter(Boolean);
    localStorage.setItem("keys", keys.join("\n"));
    const isIso = form.source === "iso", disks = [...isIso ? [] : [imageOf(form)], ...disksIn(form)];
    await long("/v1/vms", {
      name: form.name, ...sizesOf(form), nics: [{ network: form.network }], os: form.os, firmware: form.firmware || undefined, targetNode: form.node,
      isos: isIso ? [imageOf(form), ...form.image2 ? [imageOf(form, 2)] : []] : undefined, disks: disks.length ? disks : undefined,
      ...form.protect ? { protect: true } : {}, ...keys.length ? { sshKeys: keys } : {},
    }, report);
    return form.os ? `#/screen/${escape(form.name)}` : `#/vms/${escape(form.name)}`;
  });
}

const protection = value => choice("If its host fails", "protect", [
  { value: "", label: "it returns with the host" }, { value: "true", label: "it starts on another host, which keeps a copy of its disks" },
], value ? "true" : "");

/** @param more the details of the VM */
export function changeVm(vm, path, more, isOn) {
  open(`Change ${vm.name}`, [
    sizes(vm.cpu, vm.memoryBytes, vm.diskBytes),
    choice("After the VM has ended by itself", "restart", [{ value: "on-failure", label: "restart it after a crash" }, { value: "always", label: "restart it always, also if its guest has switched it off" }, { value: "never", label: "leave it off" }], more.restart),
    protection(more.copy),
    h("p", { class: "quiet" }, "A disk can only grow.", isOn && " Processors and memory change at the next start."),
  ], "Change", async form => {
    const now = { cpu: vm.cpu, memoryBytes: vm.memoryBytes, storageSizeBytes: vm.diskBytes, restart: more.restart, protect: Boolean(more.copy) };
    const changed = Object.entries({ ...sizesOf(form), restart: form.restart, protect: Boolean(form.protect) }).filter(([member, value]) => value !== now[member]);
    if (changed.length) await patchVm(vm, path, Object.fromEntries(changed));
  });
}

async function patchVm(vm, path, changes) {
  showWarnings(vm.name, (await send("PATCH", path, changes)).warnings);
}

export const ejectIsos = (vm, path) => patchVm(vm, path, { isos: [] });

/** Changes what the CD drives of a VM contain, and whether it boots from them. @param spec the VM as it is */
export async function changeIsos(vm, path, { isos = [], boot = "disk", os }) {
  const images = await get(`/v1/images?targetNode=${escape(vm.node)}`).catch(() => []);
  open(`ISO files of ${vm.name}`, [
    ["First CD drive", "Second CD drive"].map((label, i) => imageFields(label, i, { placeholder: "empty", value: isos[i]?.image, sha256: isos[i]?.sha256 })), imageList(images),
    choice("At its next start, the VM tries first", "boot", [{ value: "disk", label: "the disk" }, { value: "iso", label: "the CD drives" }], boot),
    h("p", { class: "quiet" }, os ? "The running system sees a change of the files at once. To eject a file, clear its field." : "The VM gets its CD drives and a screen at its next start."),
  ], "Change", async (form, report) => {
    const isEqual = (a, b) => a.image === b.image && a.sha256 === b.sha256;
    const wanted = [0, 1].map(i => imageOf(form, i)).filter(i => i.image), isSame = wanted.length === isos.length && wanted.every((w, i) => isEqual(w, isos[i]));

    // The host downloads new files first, which can take long. Their digests then name them.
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

export function moveVm(vm, isOn, nodes) {
  if (vm.bound) return open(`${vm.name} cannot move`, h("p", null, `Its network ${vm.bound.network} exists on one host only. VMs on vxlan networks can move.`));
  const hosts = nodes.filter(n => n.status === "alive" && !n.drained && n.name !== vm.node).map(n => n.name);
  open(`Move ${vm.name} to another host`, [
    choice("Host", "to", [{ value: "", label: "the one with the most free memory" }, ...hosts], ""),
    isOn && choice("While it moves", "offline", [{ value: "", label: "it continues" }, { value: "true", label: "it is shut down, and starts there" }], ""),
    h("p", { class: "quiet" }, "The VM keeps its disk and its addresses."),
  ], "Move", async (form, report) => { await long(`/v1/vms/${escape(vm.name)}/move`, { ...form.to ? { to: form.to } : {}, ...form.offline ? { offline: true } : {} }, report); });
}

/** Begins or ends the maintenance of a host. Its VMs move to other hosts, and return. */
export async function drainHost(name, isOver) {
  const vms = (await get("/v1/vms")).filter(v => (isOver ? v.drainedFrom : v.node) === name);
  open(isOver ? `End the maintenance of ${name}` : `Prepare ${name} for maintenance`, [
    !isOver && h("p", null, "The host accepts no new guests. It passes its vote on if another host can take it."),
    vms.length > 0 && choice(`Virtual machines (${vms.length})`, "move", isOver
      ? [{ value: "true", label: `return to ${name}` }, { value: "", label: "stay where they are" }]
      : [{ value: "true", label: "move to other hosts, and continue meanwhile" }, { value: "", label: "stay on the host" }], "true"),
  ], isOver ? "End" : "Prepare", async (form, report) => {
    await send("POST", `/v1/node/drain?targetNode=${escape(name)}`, { undo: isOver });
    if (form.move) await each(vms, vm => long(`/v1/vms/${escape(`${vm.name}@${vm.node}`)}/move`, isOver ? { to: name } : { draining: true }, text => report(`${vm.name}: ${text}`)), 1);
  });
}

export async function addHost() {
  const { token } = await send("POST", "/v1/cluster/token");
  open("Add a host", [
    h("p", null, "Install the package kcore on the new host. Then run there, as root:"), copied(`kctl node install --token ${token}`),
    h("p", { class: "quiet" }, "The token contains the key of the cluster, so keep it secret."),
  ]);
}

/** A host that is alive leaves by itself. That is refused while it has guests. A dead one is removed with everything on it. */
export function removeHost(data, { name, status }) {
  const isAlive = status === "alive", guests = [...new Set([...data.vms, ...data.nics].filter(g => g.node === name).map(g => g.name))];
  confirmLoss(`Remove ${name} from the cluster?`, ["its membership. To return, it needs: kctl node reset", ...isAlive ? [] : guests.map(g => `${g}, and its addresses`)], "Remove", async () => {
    if (!isAlive && (await get("/v1/nodes")).some(n => n.name === name && n.status === "alive")) throw new Refused({ message: `${name} is alive again. To remove it nevertheless, close this question and begin again` });
    await (isAlive ? send("POST", `/v1/node/leave?targetNode=${escape(name)}`, {}) : send("DELETE", `/v1/nodes/${escape(name)}?force=true`));
    return "#/hosts";
  });
}
