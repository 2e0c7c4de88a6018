// The dialog that creates a VM.

import { h } from "./dom.js";
import { get, long, name as escape } from "./api.js";
import { choice, field, hint, only, open } from "./dialog.js";
import { protection, sizes, sizesOf } from "./dialogs.js";
import { disksIn, furtherDisks } from "./disks.js";
import { imageFields, imageList, imageOf } from "./images.js";
import { labelFields, labelsIn } from "./labels.js";
import { keysIn, loginFields } from "./login.js";
import { nodesWithRoom } from "./room.js";

/** @import { Data, Form } from "./data.js" */

/**
 * The networks for a NIC of a VM, as the entries of a choice. A vxlan network comes first, because a VM on it can move and be protected.
 * Among networks of one type, the one with the most guests comes first.
 * @param {Data} data
 */
export function networkChoices(data) {
  const types = new Map([["default", "nat"]]), order = ["vxlan", "bridge", "nat"];
  for (const network of data.networks.filter(n => !n.conflict && order.includes(n.type))) types.set(network.name, network.type);
  return [...types]
    .map(([name, type]) => ({
      value: name, type, label: type === "nat" ? `${name} (one node only)` : name, nics: data.nics.filter(n => n.network === name).length,
    }))
    .sort((a, b) => order.indexOf(a.type) - order.indexOf(b.type) || b.nics - a.nics);
}

/** @param {Kcore.ImageInfo[]} images */
const systemFields = images => [
  choice("Start from", "source", [
    { value: "cloud", label: "a cloud image, without a VNC console" }, { value: "disk", label: "another disk image, with a VNC console" },
    { value: "iso", label: "an ISO file that installs a system" },
  ], "cloud"),
  imageFields("Image or ISO file", "", { required: true }), imageList(images),
  only("source", "iso", imageFields("Second ISO file, for example with drivers", "2", { placeholder: "none" })),
  only("source", "disk iso",
    choice("System", "os", [
      { value: "linux", label: "Linux" }, { value: "windows", label: "Windows" }, { value: "other", label: "one without drivers for virtio" },
    ], "linux"),
    only("os", "windows",
      h("p", { class: "quiet" }, "The VM has a TPM, which Windows 11 needs, if this package is installed on its node: ", h("code", null, "swtpm")))),
];

/** @param {Form} form */
function requestOf(form) {
  const isIso = form.source === "iso", disks = [...isIso ? [] : [imageOf(form)], ...disksIn(form)], keys = keysIn(form);
  return {
    name: form.name, ...sizesOf(form), nics: [{ network: form.network, ip: form.ip || undefined }], os: form.os, firmware: form.firmware || undefined,
    targetNode: form.node || undefined, anyNode: form.node ? undefined : true,
    isos: isIso ? [imageOf(form), ...form.image2 ? [imageOf(form, "2")] : []] : undefined, disks: disks.length > 0 ? disks : undefined,
    protect: form.protect ? true : undefined, sshKeys: keys.length > 0 ? keys : undefined, password: form.password || undefined,
    userData: form.userData && `${form.userData}\n`, desiredState: form.after || undefined,
    description: form.description || undefined, labels: form.labels ? labelsIn(form) : undefined,
  };
}

/** @param {Data} data */
export async function createVm(data) {
  const images = await get("/v1/images").catch(() => []), networks = networkChoices(data), nodes = nodesWithRoom(data);
  const advice = networks[0]?.type === "vxlan" ? `Choose ${networks[0].value} for that.` : "For that, first create a vxlan network on the page \"Networks\".";

  // Paths of images and nat networks belong to one node, so the serving node is the usual choice.
  const preselected = nodes.some(n => n.value === data.status.node) ? data.status.node : "";
  open("Create a virtual machine", [
    field("Name", "name", { required: true, maxlength: 63, autofocus: true }),
    systemFields(images),
    sizes(2, 2 * 2 ** 30),
    furtherDisks(),
    h("div", { class: "pair" }, choice("Network", "network", networks, networks[0]?.value), field("Address", "ip", { placeholder: "the next free one" })),
    hint(form => networks.some(n => n.value === form.network && n.type === "nat") && `On this network, the VM can neither move nor be protected. ${advice}`),
    hint(form => Boolean(form.os) && data.networks.some(n => n.name === form.network && n.dhcp === false)
      && `This network has no DHCP server, so the installer gets no address. To turn one on: kctl set network ${form.network} --dhcp`),
    choice("Node", "node", [...data.nodes.length > 1 ? [{ value: "", label: "the one with the most free memory" }] : [], ...nodes], preselected),
    data.nodes.length > 2 && protection(false),
    loginFields(),
    labelFields(),
    h("div", { class: "pair" },
      choice("Firmware", "firmware", [
        { value: "", label: "what the image needs" }, { value: "uefi", label: "UEFI" }, { value: "secure-boot", label: "UEFI with Secure Boot" },
        { value: "bios", label: "BIOS" },
      ], ""),
      choice("Afterwards", "after", [{ value: "", label: "start it" }, { value: "stopped", label: "do not start it" }], "")),
  ], "Create", async (form, report) => {
    if (form.keys !== undefined) localStorage.setItem("keys", keysIn(form).join("\n"));
    await long("/v1/vms", requestOf(form), report);
    return `#/${form.os && !form.after ? "screen" : "vms"}/${escape(form.name ?? "")}`;
  });
}
