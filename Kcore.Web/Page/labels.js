// The description and the labels of a VM.

import { h } from "./dom.js";
import { send } from "./api.js";
import { words } from "./data.js";
import { field, open, showWarnings } from "./dialog.js";

/** @import { Form } from "./data.js" */

/** @param {Kcore.VmSummary} vm */
export const labelTexts = vm => Object.entries(vm.labels ?? {}).map(([key, value]) => value ? `${key}=${value}` : key);

/**
 * Each label leads to the list of the VMs that have it.
 * @param {Kcore.VmSummary} vm
 */
export const labelLinks = vm => labelTexts(vm).map(text => [h("a", { class: "label", href: `#/vms?${new URLSearchParams({ vms: text })}` }, text), " "]);

/** @param {Kcore.VmSummary} [vm] */
export const labelFields = vm => h("div", { class: "pair" },
  field("Description", "description", { value: vm?.description }),
  field("Labels, separated by spaces", "labels", { placeholder: "env=prod team=web", value: vm && labelTexts(vm).join(" ") }));

/**
 * The labels in these fields. A label without `=` has an empty value. The daemon checks keys and values.
 * @param {Form} form
 * @returns {Record<string, string>}
 */
export const labelsIn = form => Object.fromEntries(words(form.labels).map(text => {
  const [key = "", ...value] = text.split("=");
  return [key, value.join("=")];
}));

/**
 * Sends only what the user has changed, so that changes of others stay.
 * @param {Kcore.VmSummary} vm
 * @param {string} path The route of the VM.
 */
export const editLabels = (vm, path) => open(`Description and labels of ${vm.name}`, labelFields(vm), "Change", async form => {
  const labels = labelsIn(form), changed = Object.entries(labels).filter(([key, value]) => vm.labels?.[key] !== value);
  const removed = Object.keys(vm.labels ?? {}).filter(key => !Object.hasOwn(labels, key));

  /** @type {Kcore.SetVmRequest} */
  const request = {
    description: form.description === (vm.description ?? "") ? undefined : form.description,
    labels: changed.length > 0 ? Object.fromEntries(changed) : undefined, removeLabels: removed.length > 0 ? removed : undefined,
  };
  if (Object.values(request).some(value => value !== undefined)) showWarnings(vm.name, (await send("PATCH", path, request)).warnings);
});
