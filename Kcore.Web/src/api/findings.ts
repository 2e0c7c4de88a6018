// The findings as the daemon has combined them. The web UI derives none of its own, so that it agrees with kctl status and the alerts.

import { computed } from "@preact/signals";
import { status } from "./cluster";
import type { Schema, Vm } from "./types";

export type Finding = Schema<"FindingSummary">;

export const findings = computed(() => status.value?.summary ?? []);

export const findingsOf = (object: string) => findings.value.filter(finding => finding.objects?.includes(object));

export const needsAttention = (finding: Finding) => finding.category === "failure" || finding.category === "warning";

/** The state to show for each fate of a VM whose node is dead. */
export const FATES = new Map([
  ["down", "Down"], ["failing-over", "Failing over"], ["unknown", "Unknown"], ["restarted", "Running"], ["restored", "Restored"],
  ["moved", "Stopped"], ["stopped", "Stopped"],
]);

export const fatesOf = (finding: Finding) => (finding.vms ?? []).filter(vm => FATES.has(vm.state) && vm.text);

const fates = computed(() => new Map(findings.value.flatMap(fatesOf).map(vm => [vm.name, vm.state])));

/** The state of a VM in all views. The finding of a dead node knows more about its VMs than their list does. */
export function stateOf({ name, state }: Vm) {
  const fate = fates.value.get(name) ?? "", isTold = ["down", "failing-over", "stopped"].includes(fate);
  return isTold && ["Unknown", "Failed", "Paused"].includes(state) ? FATES.get(fate) ?? state : state;
}
