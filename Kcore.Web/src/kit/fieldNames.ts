// Words the refusals of the daemon for a form. They name the flags of kctl, which a dialog does not have.

/** The flags whose field has another name. All others have the name of their flag in camel case. */
const FIELDS: Record<string, string | undefined> = {
  "cpus": "cpu", "gateway-ip": "gateway", "internal-netmask": "gateway", "ssh-key": "keys", "sha256": "checksum", "vlan-id": "vlan",
  "target-node": "node", "iso": "image", "member": "members", "allow": "rules", "label": "labels", "vm": "vms", "expires": "days",
  "allow-spoofing": "spoofing", "shutdown-timeout": "shutdown", "password-file": "copySecret", "share-password-file": "sharePassword",
  "gatewayIp": "gateway", "sshKeys": "keys",
};

const FLAG = /(?<![\w-])--([a-z][a-z\d-]*)/g;

/** The checks of single values begin with the flag or the field of the API, as in "gateway-ip is not an IPv4 address". */
const SUBJECT = /^([a-z][a-zA-Z\d-]*)(?= is | must |, line |: )/;

function labelOf(form: HTMLFormElement, flag: string) {
  const names = [flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()), FIELDS[flag] ?? ""];
  const field =
    names.map(name => form.elements.namedItem(name)).find(found => found instanceof HTMLElement) as HTMLInputElement | undefined;
  const label = field?.labels?.[0];
  return field?.ariaLabel ?? (label?.querySelector("span") ?? label)?.firstChild?.textContent;
}

/** Replaces each flag by the label of its field. A text with a command stays as it is. */
export function withLabels(text: string, form: HTMLFormElement) {
  const labelled = (whole: string, flag: string) => {
    const label = labelOf(form, flag);
    return label ? `“${label}”` : whole;
  };
  return text.includes("kctl ") ? text : text.replace(SUBJECT, labelled).replace(FLAG, labelled);
}

/** True for advice about a flag that the form has no field for. */
export const needsKctl = (text: string) => !text.includes("kctl ") && text.search(FLAG) >= 0;
