import { h, bar, percent, size, state } from "./dom.js";
import { each, long, send, name as escape } from "./api.js";
import { ago, button, head, link, read } from "./parts.js";
import { alive, choice, confirmLoss, field, open } from "./dialog.js";
import { table } from "./table.js";

/**
 * Fields that choose an image or an ISO file. One from the internet needs its checksum. The dialog also needs an `imageList`.
 * @param id distinguishes the images of a dialog
 */
export function imageFields(label, id = "", { sha256, ...properties } = {}) {
  const checksum = field(`${label}: SHA-256`, `sha256${id}`, { pattern: "[0-9a-fA-F]{64}", spellcheck: "false", placeholder: "64 hexadecimal digits", value: sha256 }), input = checksum.querySelector("input");
  const ask = image => { input.required = /^https?:/.test(image); checksum.hidden = input.disabled = !input.required; };
  ask(properties.value);
  return [field(label, `image${id}`, { list: "images", placeholder: "debian-12, an https address, or a path on the node",
    oninput: event => ask(event.target.value), ...properties }), checksum];
}

/** The names that these fields suggest. */
export const imageList = images => h("datalist", { id: "images" }, images.filter(i => i.state !== "Invalid").map(i => h("option", { value: i.name })));

export const imageOf = (form, id = "") => ({ image: form[`image${id}`], sha256: form[`sha256${id}`] || undefined });

const download = (data, images) => open("Download an image",
  [imageFields("Image", "", { required: true }), imageList(images), choice("Node", "node", alive(data.nodes), data.status.node)], "Download",
  async (form, report) => { await long("/v1/images", { ...imageOf(form), targetNode: form.node }, report); });

const progress = ({ doneBytes, totalBytes }) => totalBytes ? [` ${percent(doneBytes, totalBytes)} % of ${size(totalBytes)}`, bar(doneBytes, totalBytes, "Downloaded")] : ` ${size(doneBytes)}`;

/** The page with the images of all nodes. */
export function images(data, redraw) {
  const answer = read("/v1/images?all=true", redraw), found = answer.value ?? [];
  return [
    head("Images", button("Download", () => download(data, found), { class: "button primary", id: "create" })),
    table("images", [
      { title: "Name", value: r => r.name },
      { title: "State", value: r => r.state, cell: r => [state(r.state), r.progress && progress(r.progress)] },
      { title: "Size", value: r => r.sizeBytes, cell: r => r.sizeBytes ? size(r.sizeBytes) : "–", number: true },
      { title: "Node", value: r => r.node, cell: r => link("nodes", r.node) },
      { title: "Downloaded", value: r => r.pulledAt ?? "", cell: r => r.pulledAt && ago(r.pulledAt) },
      { title: "Source", value: r => r.source, text: true },
    ], found.filter(i => i.state !== "Available"), redraw,
      answer.error?.message ?? (answer.value ? "No node has an image. The first VM from an image downloads it." : "Loading …"), {
      key: r => `${r.name} on ${r.node}`,
      actions: chosen => button("Delete", () => confirmLoss(`Delete ${chosen.length} images?`, chosen.map(r => `${r.name} on ${r.node}. Virtual machines keep their disks`), "Delete",
        () => each(chosen, r => send("DELETE", `/v1/images/${escape(r.name)}?targetNode=${escape(r.node)}`))), { class: "button danger" }),
    }),
  ];
}
