// The lists of the web UI, grouped as in the sidebar.

import type { ComponentChildren } from "preact";
import type { Operation } from "../api/types";
import { may, user } from "../api/user";
import { listOf } from "../kit/format";
import { PageHead, Tabs } from "../kit/Layout";
import { href, route } from "../kit/route";

/** A tab is hidden if the user may not read its list. */
export interface Section { title: string; tabs: { page: string; title: string; needs?: Operation }[]; further?: string[] }

export const sections = {
  overview: { title: "Overview", tabs: [{ page: "overview", title: "Overview" }] },
  vms: { title: "Virtual machines", tabs: [{ page: "vms", title: "Virtual machines" }], further: ["console", "screen"] },
  networks: {
    title: "Networks",
    tabs: [
      { page: "networks", title: "Networks" }, { page: "groups", title: "Firewall" },
      { page: "ports", title: "Port forwarding" }, { page: "nics", title: "NICs" }, { page: "trace", title: "Trace", needs: "trace" },
    ],
  },
  storage: {
    title: "Storage", tabs: [{ page: "space", title: "Space" }, { page: "images", title: "Images" }, { page: "disks", title: "Disks" }],
  },
  backups: { title: "Backups", tabs: [{ page: "backups", title: "Backups" }] },
  nodes: { title: "Nodes", tabs: [{ page: "nodes", title: "Nodes" }, { page: "map", title: "Map" }, { page: "doctor", title: "Doctor" }] },
  activity: {
    title: "Activity",
    tabs: [{ page: "timeline", title: "Timeline" }, { page: "tasks", title: "Tasks" }, { page: "events", title: "Events" }],
  },
  settings: {
    title: "Settings",
    tabs: [
      { page: "users", title: "Users", needs: "listUsers" },
      { page: "tokens", title: "Tokens", needs: "listTokens" },
      { page: "alerts", title: "Alerts", needs: "listAlerts" },
      { page: "cluster", title: "Cluster" },
    ],
  },
} satisfies Record<string, Section>;

export const tabsOf = (section: Section) => section.tabs.filter(tab => !tab.needs || may(tab.needs));

export const isForbidden = (page: string) =>
  Object.values<Section>(sections).some(section => section.tabs.some(tab => tab.page === page && tab.needs && !may(tab.needs)));

export const isIn = (section: Section, page: string) => section.tabs.some(tab => tab.page === page) || Boolean(section.further?.includes(page));

/** Tells a user who is limited to some VMs that the lists are shorter than the truth. */
export function Hidden() {
  const own = user.value?.vms;
  const seen = own?.length ? `the VMs ${listOf(own)}` : "the cluster";
  return own && <small id="hidden">You see only {seen}. Other guests are hidden.</small>;
}

/** The title and the tabs of the section of the present view. Its children are the buttons of the view. */
export function SectionTitle({ children }: { children?: ComponentChildren }) {
  const { page } = route.value, section = Object.values<Section>(sections).find(one => isIn(one, page)) ?? sections.nodes, tabs = tabsOf(section);
  return (
    <>
      <PageHead title={section.title}>{children}</PageHead>
      {tabs.length > 1 && <Tabs tabs={tabs.map(tab => ({ title: tab.title, href: href(tab.page) }))} current={href(page)} />}
      <Hidden />
    </>
  );
}
