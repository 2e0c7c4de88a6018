import { status } from "../api/cluster";
import { Dialog } from "../kit/Dialog";
import { Fact, Facts } from "../kit/Layout";

export const Help = () => (
  <Dialog title="Help">
    <Facts>
      <Fact name="Manual">Each host has it in <code>/usr/share/doc/kcore/docs</code>.</Fact>
      <Fact name="Search">Ctrl+K finds VMs, addresses, nodes, networks and actions.</Fact>
      <Fact name="Version">{status.value && `Kcore ${status.value.version}`}</Fact>
      <Fact name="Libraries"><a href="licences.txt" target="_blank" rel="noreferrer">Licences of the web UI</a></Fact>
    </Facts>
  </Dialog>
);
