// What the daemon has answered last. Every view is a function of it.

/**
 * @typedef {object} Data
 * @property {Date | null} at The time of the answer.
 * @property {Error | null} lost While it has an error, all data is old.
 * @property {Kcore.StatusReport} status
 * @property {Kcore.NodeSummary[]} nodes
 * @property {Kcore.NetworkSummary[]} networks
 * @property {Kcore.VmSummary[]} vms
 * @property {Kcore.NicInfo[]} nics
 * @property {Kcore.UsageReport} usage
 * @property {Kcore.EventInfo[]} events
 */

/** @typedef {Record<string, string | undefined>} Form The values of a dialog, by the names of its fields. */

/** @param {Kcore.VmSummary} vm */
export const isOn = vm => ["Running", "Starting", "Paused", "Stopping"].includes(vm.state);

/**
 * Whether a VM can be started. A VM whose node does not answer may still run.
 * @param {Kcore.VmSummary} vm
 */
export const isOff = vm => !isOn(vm) && !["Moving", "Unknown"].includes(vm.state);

/**
 * Returns a function that gives the name that the daemon needs: with the node, if several nodes have a VM with this name.
 * @param {Kcore.VmSummary[]} vms
 * @returns {(vm: Kcore.VmSummary) => string}
 */
export function namesOf(vms) {
  const seen = new Set(), repeated = new Set(vms.map(v => v.name).filter(name => seen.has(name) || !seen.add(name)));
  return vm => repeated.has(vm.name) ? `${vm.name}@${vm.node}` : vm.name;
}

/**
 * The names of all VMs, and of the NICs of other guests.
 * @param {Data} data
 */
export const guestNames = data => [...new Set([...data.vms, ...data.nics].map(guest => guest.name))];

/**
 * @param {string} pattern A name. It can end with `*`, which stands for any text.
 * @param {string} name
 */
export const matches = (pattern, name) => pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : pattern === name;

/** @param {string | undefined} text */
export const words = text => (text ?? "").split(/[\s,]+/).filter(Boolean);

/**
 * @param {number} number
 * @param {string} noun
 */
export const count = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;
