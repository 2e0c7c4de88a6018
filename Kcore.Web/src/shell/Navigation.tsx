import { ChevronsUpDown, CircleAlert, CircleHelp, Menu as MenuIcon, Moon, Sun } from "lucide-preact";
import { nodes, servingNode, vms } from "../api/cluster";
import { findings } from "../api/findings";
import { user } from "../api/user";
import { Menu, type Items } from "../kit/Menu";
import { go, href, route } from "../kit/route";
import { isDark, toggleTheme } from "../kit/theme";
import { accountItems } from "../views/login/Session";
import { isIn, sections, tabsOf, type Section } from "../views/sections";
import { ENTRIES } from "./pages";

const IN_BAR: Record<string, string | undefined> = { Overview: "Overview", "Virtual machines": "VMs", Backups: "Backups", Nodes: "Nodes" };

const hrefOf = (section: Section) => href(tabsOf(section)[0]?.page ?? "");

const currentIf = (section: Section) => isIn(section, route.value.page) ? "page" : undefined;

const failures = () => findings.value.filter(finding => finding.category === "failure").length;

const ownItems = (): Items =>
  [{ label: isDark.value ? "Light theme" : "Dark theme", icon: isDark.value ? Sun : Moon, isApart: true, run: toggleTheme }, ...accountItems()];

/** It has a tab of its own, so that users can read it beside a dialog. */
export const openManual = () => open("manual-docs-README.html", "_blank", "noopener");

export const Brand = () => <span class="brand"><img src="icon.svg" alt="" width="24" height="24" />Kcore</span>;

function Count({ title }: { title: string }) {
  if (title === sections.overview.title && failures() > 0) {
    return <small class="inline bad"><CircleAlert />{failures()}<span class="unseen"> failures</span></small>;
  }

  const number = { [sections.vms.title]: vms.value.length, [sections.nodes.title]: nodes.value.length }[title];
  return number ? <small>{number}</small> : null;
}

export function Sidebar() {
  const name = user.value?.name ?? "";
  return (
    <nav class="sidebar" aria-label="Main">
      <Brand />
      {ENTRIES.map((entry, i) => (
        <a key={entry.title} class={`entry ${i === ENTRIES.length - 1 ? "last" : ""}`} href={hrefOf(entry)} aria-current={currentIf(entry)}>
          <entry.icon />{entry.title}<Count title={entry.title} />
        </a>
      ))}
      <Menu label={`${name} via ${servingNode.value}: account`} look="account" items={ownItems()}>
        <span class="avatar" aria-hidden="true" data-initial={name.charAt(0).toUpperCase()} />
        <div><span>{name}</span> <small>via {servingNode.value}</small></div>
        <ChevronsUpDown />
      </Menu>
    </nav>
  );
}

/** Replaces the sidebar on a phone. */
export function BottomBar() {
  const further = ENTRIES.filter(entry => !IN_BAR[entry.title]).map(entry => ({ label: entry.title, icon: entry.icon, run: () => go(hrefOf(entry)) }));
  return (
    <nav class="bottom-bar" aria-label="Main">
      {ENTRIES.filter(entry => IN_BAR[entry.title]).map(entry => (
        <a key={entry.title} href={hrefOf(entry)} aria-current={currentIf(entry)}>
          <entry.icon />{IN_BAR[entry.title]}{entry.title === sections.overview.title && failures() > 0 && <small>{failures()}</small>}
        </a>
      ))}
      <Menu label="More" look="" items={[...further, { label: "Help", icon: CircleHelp, run: openManual }, ...ownItems()]}>
        <MenuIcon />More
      </Menu>
    </nav>
  );
}
