import { h, size, state } from "./dom.js";
import { Refused, get, send, name as escape } from "./api.js";
import { button, head, incomplete, link, read } from "./parts.js";
import { card, list } from "./list.js";
import { bytesOf, choice, field, only, open, showWarnings, sizeField } from "./dialog.js";
import { table } from "./table.js";

const nameField = (id = "") => field("Name in the guest", `diskName${id}`, { maxlength: 20, placeholder: "disk1, disk2 …" });

const newDisk = (id = "") => [sizeField("Size in GiB", `diskSize${id}`), field("Storage", `diskStorage${id}`, { placeholder: "the usual one" })];

const diskIn = (form, id = "") => ({ name: form[`diskName${id}`] || undefined, sizeBytes: bytesOf(form[`diskSize${id}`]), storageName: form[`diskStorage${id}`] || undefined });

/** Fields for any number of data disks of a new VM. */
export function furtherDisks() {
  let last = 0;
  return h("button", {
    type: "button", onclick: ({ target }) => {
      const id = ++last, row = h("fieldset", { class: "pair" }, h("legend", null, `Data disk ${id}`),
        nameField(id), newDisk(id), h("button", { type: "button", "aria-label": `Remove data disk ${id}`, onclick: () => { row.remove(); target.focus(); } }, "Remove"));
      target.before(row);
      row.querySelector("input").focus();
    },
  }, "Add a data disk");
}

/** The disks in these fields. */
export const disksIn = form => Object.keys(form).filter(key => key.startsWith("diskSize")).map(key => diskIn(form, key.slice("diskSize".length)));

async function attachTo(vm, path) {
  const { disks } = await get("/v1/disks"), kept = disks.filter(d => !d.vm && d.node === vm.node);
  open(`Attach a disk to ${vm.name}`, [
    choice("Disk", "from", [{ value: "", label: "a new one" }, ...kept.map(d => ({ value: d.name, label: `${d.name}, ${size(d.sizeBytes)}, with its data` }))], ""),
    nameField(), only("from", "", newDisk()),
  ], "Attach", async form => { await send("POST", `${path}/disks`, { ...diskIn(form), from: form.from || undefined }); });
}

const enlarge = (disk, path) => open(`Resize ${disk.name}`, [
  sizeField("Size in GiB", "size", disk.sizeBytes), h("p", { class: "quiet" }, "A disk can only grow. Then resize the file system in the guest."),
], "Resize", async form => {
  const { reason } = await send("PATCH", path, { sizeBytes: bytesOf(form.size) });
  showWarnings(disk.name, reason && [reason]);
});

const detach = (disk, path) => open(`Detach ${disk.name} from ${disk.vm}?`, [
  h("p", null, "First unmount it in the guest."), h("p", null, `The disk is kept on ${disk.node} with its data. The page "Disks" can attach it again, or delete it.`),
], "Detach", async () => {
  const left = await send("DELETE", path);
  showWarnings(disk.name, left.state === "Lost" && [`its file is missing on ${disk.node}`]);
});

const remarks = { Waiting: "The VM gets it at its next start", Detaching: "The guest has not released it yet. At the latest, the VM loses it when it stops" };

const used = disk => `${size(disk.usedBytes)} of ${size(disk.sizeBytes)} used${disk.storageName ? `, storage ${disk.storageName}` : ""}`;

/** The disks of a VM besides the one from which it boots, for its page. @param path the route of the VM */
export function disksOf(vm, name, path, redraw) {
  const report = read(`/v1/disks?vm=${escape(name)}`, redraw).value, found = report?.disks.filter(d => d.name !== "disk0");
  return report && card("disks", "Data disks", button("Attach a disk", () => attachTo(vm, path)),
    incomplete(report.missing),
    list(["Disk", "Size", "State"], found.map(d => {
      const own = `${path}/disks/${escape(d.name)}`, remark = remarks[d.state];
      return {
        cells: [
          [d.name, !remark && h("div", { class: "quiet device" }, `/dev/disk/by-id/virtio-${d.name}`)], used(d),
          [state(d.state), remark && h("div", { class: "warn" }, remark, d.reason && `: ${d.reason}`)],
        ],
        actions: d.state !== "Detaching" && [button("Resize", () => enlarge(d, own), { id: `enlarge-${d.name}` }),
          button("Detach", () => detach(d, own), { id: `detach-${d.name}` })],
      };
    }), report.missing.length === 0 && "There are no data disks."));
}

function attachKept(data, disk) {
  const vms = data.vms.filter(v => v.node === disk.node).map(v => v.name);
  if (vms.length === 0) return open(`${disk.name} cannot be attached`, h("p", null, `The disk stays on ${disk.node}, which has no virtual machine.`));
  open(`Attach ${disk.name}`, [choice("Virtual machine", "vm", vms), nameField()], "Attach",
    async form => { await send("POST", `/v1/vms/${escape(`${form.vm}@${disk.node}`)}/disks`, { ...diskIn(form), from: disk.name }); });
}

const deleteKept = disk => open(`Delete the disk ${disk.name}?`, [
  h("p", null, `This will be lost: the disk on ${disk.node} and everything on it (${size(disk.usedBytes)}).`), field("To confirm, type the name of the disk", "name", { required: true, autofocus: true }),
], "Delete", async form => {
  if (form.name !== disk.name) throw new Refused({ message: `Nothing was deleted, because the name of the disk is ${disk.name}` });
  await send("DELETE", `/v1/kept-disks/${escape(disk.name)}?targetNode=${escape(disk.node)}`);
}, true);

/** The page with the disks of all nodes. */
export function disks(data, redraw) {
  const answer = read("/v1/disks", redraw), found = answer.value?.disks ?? [], kept = found.filter(d => !d.vm);
  return [
    head("Disks"),
    incomplete(answer.value?.missing ?? []),
    kept.length > 0 && h("section", { class: "card", id: "kept" }, h("h2", null, "Detached disks"),
      h("p", null, "They belong to no virtual machine, because they were detached, or their VM was deleted or has failed over to another node."),
      list(["Disk", "Size", "Node"], kept.map(d => ({
        cells: [[d.name, d.reason && h("div", { class: "quiet" }, d.reason)], used(d), link("nodes", d.node)],
        actions: [button("Attach", () => attachKept(data, d), { id: `attach-${d.name}-${d.node}` }),
          button("Delete", () => deleteKept(d), { id: `delete-${d.name}-${d.node}`, class: "button danger" })],
      })))),
    table("disks", [
      { title: "VM", value: r => r.vm, cell: r => link("vms", r.vm) },
      { title: "Disk", value: r => r.name },
      { title: "Size", value: r => r.sizeBytes, cell: r => size(r.sizeBytes), number: true },
      { title: "Used", value: r => r.usedBytes, cell: r => size(r.usedBytes), number: true },
      { title: "State", value: r => r.state, cell: r => [state(r.state), r.reason && h("div", { class: "quiet", title: r.reason }, r.reason)], isGroup: true },
      { title: "Storage", value: r => r.storageName ?? "", cell: r => r.storageName },
      { title: "Node", value: r => r.node, cell: r => link("nodes", r.node) },
    ], found.filter(d => d.vm), redraw, answer.error?.message ?? (answer.value ? "No virtual machine has a disk." : "Loading …")),
  ];
}
