// The SSH keys and the password of a VM.

import { h } from "./dom.js";
import { Refused, send } from "./api.js";
import { choice, field, hint, only, open, showWarnings } from "./dialog.js";
import { quiet } from "./list.js";

/** @import { Form } from "./data.js" */

/** @type {(label: string, name: string, properties: object) => unknown} */
const textArea = (label, name, properties) => h("label", null, label, h("textarea", { name, rows: 2, spellcheck: "false", ...properties }));

/** @param {string} value */
const keyField = value => textArea("Public SSH keys, one per line", "keys", { value, placeholder: "ssh-ed25519 …" });

/** @param {string} placeholder */
const passwordField = placeholder => field("Password for the console", "password", { type: "password", autocomplete: "new-password", placeholder });

/** @param {Form} form */
export const keysIn = form => (form.keys ?? "").split("\n").map(key => key.trim()).filter(Boolean);

/** The fields for a new VM. */
export const loginFields = () => [
  choice("Users log in with", "login", [
    { value: "keys", label: "SSH keys or a password" }, { value: "data", label: "what my cloud-init user data sets" },
  ], "keys"),
  only("login", "keys", keyField(localStorage.getItem("keys") ?? ""), passwordField("none"),
    hint(form => form.source === "cloud" && !form.keys && !form.password
      && "Without a key or a password, nobody can log in, unless the node has keys in /etc/kcore/authorized_keys.")),
  only("login", "data", textArea("User data", "userData", { rows: 6, required: true, placeholder: "#cloud-config" })),
];

/**
 * @param {string} name
 * @param {string} path The route of the VM.
 * @param {string[]} present The keys of the VM.
 */
export const changeLogin = (name, path, present) => open(`Keys and password of ${name}`, [
  keyField(present.join("\n")), passwordField("unchanged"),
  quiet("The guest gets the changes at its next start. The keys replace all keys of the default user of the image."),
], "Change", async form => {
  const keys = keysIn(form), areSame = keys.join("\n") === present.join("\n");
  if (areSame && !form.password) throw new Refused({ message: "Nothing was changed. Enter other keys, or a password." });

  /** @type {Kcore.SetVmRequest} */
  const request = { sshKeys: areSame ? undefined : keys, password: form.password || undefined };
  showWarnings(name, (await send("PATCH", path, request)).warnings);
});
