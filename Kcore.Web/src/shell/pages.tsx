// The entries of the sidebar, and the views that belong to each of them.

import { Activity, Archive, Box, HardDrive, LayoutGrid, Network as NetworkIcon, Server, Settings, type LucideIcon } from "lucide-preact";
import type { ComponentType } from "preact";
import { Events } from "../views/activity/Events";
import { Tasks } from "../views/activity/Tasks";
import { Timeline } from "../views/activity/Timeline";
import { Backups } from "../views/backups/Backups";
import { SerialConsole } from "../views/consoles/SerialConsole";
import { VncConsole } from "../views/consoles/VncConsole";
import { Group } from "../views/firewall/Group";
import { Groups } from "../views/firewall/Groups";
import { Network } from "../views/networks/Network";
import { Networks } from "../views/networks/Networks";
import { Nics } from "../views/networks/Nics";
import { Ports } from "../views/networks/Ports";
import { Trace } from "../views/networks/Trace";
import { Doctor } from "../views/nodes/Doctor";
import { Node } from "../views/nodes/Node";
import { NodeMap } from "../views/nodes/NodeMap";
import { Nodes } from "../views/nodes/Nodes";
import { Overview } from "../views/overview/Overview";
import { Alerts } from "../views/settings/Alerts";
import { Cluster } from "../views/settings/Cluster";
import { Tokens } from "../views/settings/Tokens";
import { Users } from "../views/settings/Users";
import { Disks } from "../views/storage/Disks";
import { Images } from "../views/storage/Images";
import { Space } from "../views/storage/Space";
import { VmPage } from "../views/vms/VmPage";
import { Vms } from "../views/vms/Vms";
import { sections, type Section } from "../views/sections";

interface Page { list?: ComponentType; one?: ComponentType<{ name: string }> }

/** The views by the first part of their address. `one` shows the object that the second part names. */
export const PAGES: Record<string, Page | undefined> = {
  overview: { list: Overview },
  vms: { list: Vms, one: VmPage },
  console: { one: SerialConsole },
  screen: { one: VncConsole },
  networks: { list: Networks, one: Network },
  groups: { list: Groups, one: Group },
  ports: { list: Ports },
  nics: { list: Nics },
  trace: { list: Trace },
  space: { list: Space },
  images: { list: Images },
  disks: { list: Disks },
  backups: { list: Backups },
  nodes: { list: Nodes, one: Node },
  map: { list: NodeMap },
  doctor: { list: Doctor },
  timeline: { list: Timeline },
  tasks: { list: Tasks },
  events: { list: Events },
  users: { list: Users },
  tokens: { list: Tokens },
  alerts: { list: Alerts },
  cluster: { list: Cluster },
};

export const ENTRIES: (Section & { icon: LucideIcon })[] = [
  { ...sections.overview, icon: LayoutGrid },
  { ...sections.vms, icon: Box },
  { ...sections.networks, icon: NetworkIcon },
  { ...sections.storage, icon: HardDrive },
  { ...sections.backups, icon: Archive },
  { ...sections.nodes, icon: Server },
  { ...sections.activity, icon: Activity },
  { ...sections.settings, icon: Settings },
];
