import { ArrowRight, Box, Network, Plus, Search, Server, type LucideIcon } from "lucide-preact";
import { useState } from "preact/hooks";
import { addressOf, networks, nodes, vms } from "../api/cluster";
import { Modal, useClose } from "../kit/Dialog";
import { allowed } from "../kit/Menu";
import { attempt } from "../kit/notices";
import { go, href } from "../kit/route";
import { editSchedule } from "../views/backups/EditSchedule";
import { connectLan } from "../views/networks/ConnectLan";
import { createNetwork } from "../views/networks/CreateNetwork";
import { hrefOfNetwork } from "../views/networks/NetworkLink";
import { addNode } from "../views/nodes/AddNode";
import { tabsOf } from "../views/sections";
import { addAlert } from "../views/settings/Alerts";
import { importVm } from "../views/storage/ImportVm";
import { createVm } from "../views/vms/CreateVm";
import { labelsOf } from "../views/vms/vm";
import { ENTRIES } from "./pages";

const SHOWN = 10;

/** `hidden` is further text that the search finds. */
interface Hit { title: string; detail: string; hidden?: string; icon: LucideIcon; run: () => unknown }

const actions = () => allowed([
  { label: "Create VM", needs: "createVm", run: createVm },
  { label: "Import VM", needs: "importVm", run: importVm },
  { label: "Connect VMs to my LAN", needs: "createNetwork", run: connectLan },
  { label: "Create network", needs: "createNetwork", run: createNetwork },
  { label: "Add backup schedule", needs: "createSchedule", run: () => editSchedule() },
  { label: "Add alert", needs: "createAlert", run: addAlert },
  { label: "Add node or witness", needs: "getJoinToken", run: () => addNode() },
]).map(({ label, run }): Hit => ({ title: label, detail: "Action", icon: Plus, run }));

const objects = (): Hit[] => [
  ...vms.value.map(vm => ({
    title: vm.name, detail: vm.address ?? "VM", hidden: `${vm.description ?? ""} ${labelsOf(vm).join(" ")}`,
    icon: Box, run: () => go(href("vms", addressOf(vm))),
  })),
  ...nodes.value.map(node => ({ title: node.name, detail: node.address, icon: Server, run: () => go(href("nodes", node.name)) })),
  ...networks.value.map(({ name, node, type, gatewayIp }) =>
    ({ title: name, detail: `${type} ${gatewayIp}`, icon: Network, run: () => go(hrefOfNetwork(name, node)) })),
];

const views = () => ENTRIES.flatMap(entry =>
  tabsOf(entry).map((tab): Hit => ({ title: tab.title, detail: entry.title, icon: ArrowRight, run: () => go(href(tab.page)) })));

/** Without a text, the actions come first. Otherwise those hits do whose name or address is the text, and then those that begin with it. */
function search(text: string) {
  const wanted = text.trim().toLowerCase(), terms = wanted.split(/\s+/);
  const rank = ({ title, detail }: Hit) => [title.toLowerCase(), detail].includes(wanted) ? 0 : title.toLowerCase().startsWith(wanted) ? 1 : 2;
  return [...wanted ? objects() : [], ...actions(), ...views()]
    .filter(hit => terms.every(term => `${hit.title} ${hit.detail} ${hit.hidden ?? ""}`.toLowerCase().includes(term)))
    .sort((a, b) => rank(a) - rank(b)).slice(0, SHOWN);
}

export function Finder() {
  const [text, setText] = useState(""), [index, setIndex] = useState(0), close = useClose(), hits = search(text);

  function choose(hit: Hit | undefined) {
    if (!hit) return;
    close();
    void attempt(hit.run);
  }

  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: hits.length - 1 }[event.key];
    if (event.key === "Enter") choose(hits[index]);
    else if (event.key === "Escape") close();
    else if (step !== undefined) setIndex((index + step) % hits.length || 0);
    else return;
    event.preventDefault();
  }

  return (
    <Modal look="finder" aria-label="Search">
      <div class="control">
        <Search />
        <input type="text" role="combobox" aria-label="Search" aria-expanded={hits.length > 0} aria-controls="hits" autocomplete="off"
          aria-activedescendant={hits[index] && `hit-${index}`} placeholder="Search VMs, addresses, actions" value={text} onKeyDown={onKeyDown}
          onInput={event => { setText(event.currentTarget.value); setIndex(0); }} />
      </div>
      <ul id="hits" role="listbox" aria-label="Results" hidden={hits.length === 0}>
        {hits.map((hit, i) => (
          <li key={i} id={`hit-${i}`} role="option" aria-selected={i === index} onClick={() => choose(hit)}>
            <hit.icon />{hit.title}<small>{hit.detail}</small>
          </li>
        ))}
      </ul>
      {hits.length === 0 && <p class="empty" role="status">Nothing was found.</p>}
    </Modal>
  );
}
