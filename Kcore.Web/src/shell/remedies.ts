import type { Handlers } from "../kit/remedy";
import { go, href } from "../kit/route";
import { restoreVm } from "../views/backups/Restore";
import { addNode } from "../views/nodes/AddNode";
import { failOver } from "../views/vms/HighAvailability";

const show = (page: string) => ({ name }: { name?: string }) => go(name ? href(page, name) : href(page));

/** What the button of a finding or a refusal does if it does not simply call its operation. */
export const REMEDIES: Handlers = {
  getStatus: show("overview"),
  getVm: show("vms"),
  openConsole: show("console"),
  openScreen: show("screen"),
  listSnapshots: ({ vm }) => show("vms")({ name: vm }),
  listVms: show("vms"),
  getNode: show("nodes"),
  listNodes: show("nodes"),
  getCluster: show("cluster"),
  getUsage: show("nodes"),
  getDoctor: show("doctor"),
  getNetwork: show("networks"),
  listNetworks: show("networks"),
  listAddresses: ({ network }) => show("networks")({ name: network }),
  listNics: show("nics"),
  getGroup: show("groups"),
  listGroups: show("groups"),
  listDisks: show("disks"),
  listStorages: show("space"),
  listImages: show("images"),
  listSchedules: show("backups"),
  listTasks: show("tasks"),
  listEvents: show("events"),
  listAlerts: show("alerts"),
  listUsers: show("users"),
  listTokens: show("tokens"),
  getJoinToken: () => addNode(),
  failOverVm: ({ name = "" }) => failOver(name),
  restoreBackup: ({ name = "", vm = "" }) => restoreVm(name, vm),
};
