// What the views need to know about a VM.

import type { Schema, Vm } from "../../api/types";
import { size } from "../../kit/format";

export type LatestBackup = Schema<"VmBackups"> & { schedule: Schema<"BackupSummary"> };

export const isOn = (vm: Vm) => ["Running", "Starting", "Paused", "Stopping"].includes(vm.state);

/** Whether a VM can be started. A VM whose node does not answer may still run. */
export const isOff = (vm: Vm) => ["Stopped", "Failed"].includes(vm.state);

export const isTroubled = (vm: Vm) => ["Failed", "Paused", "Unknown"].includes(vm.state);

export const labelsOf = (vm: Vm) => Object.entries(vm.labels ?? {}).map(([key, value]) => value ? `${key}=${value}` : key);

/** Reads labels such as `env=prod`. A label without `=` has an empty value. The daemon checks keys and values. */
export const parseLabels = (texts: string[]) => Object.fromEntries(texts.map(text => [text.replace(/=.*/, ""), text.replace(/^[^=]*=?/, "")]));

/** What the guest has now. A change takes effect at its next start. */
export const capacityOf = (vm: Vm) => vm.untilRestart ?? vm;

export const sizeLine = ({ cpu, memoryBytes }: Schema<"VmSize">) => `${cpu} vCPU · ${size(memoryBytes)}`;

/** Returns the backups of a VM by each schedule. */
export const seriesOf = (schedules: Schema<"BackupSummary">[], name: string) =>
  schedules.flatMap(schedule => schedule.vms.filter(({ vm }) => vm === name).map((backups): LatestBackup => ({ ...backups, schedule })));

const DISTRIBUTIONS = new Map([["debian", "Debian"], ["ubuntu", "Ubuntu"], ["fedora", "Fedora"], ["rocky", "Rocky Linux"], ["alpine", "Alpine"]]);

/** The system in an image of the catalogue, such as `debian-13`. Its user has the name of the distribution. Undefined for other images. */
export function systemOf(image: string | undefined) {
  const [, user = "", version = ""] = /^([a-z]+)-([\d.]+)$/.exec(image ?? "") ?? [], title = DISTRIBUTIONS.get(user);
  return title === undefined ? undefined : { title, version, user };
}
