import { Globe, Network, PackageCheck, Vote } from "lucide-preact";
import type { VNode } from "preact";
import { nodes } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Badge, State, wordOf } from "../../kit/Badge";
import { Button, CopyButton } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { Command, Warning } from "../../kit/Failure";
import { count, listOf } from "../../kit/format";
import { Card, Columns, Fact, Facts, Link, Loaded } from "../../kit/Layout";
import { Table } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { ChangeEncryption, ChangeMesh, ChangeSetting, switchHttpsOn } from "./ClusterSettings";

interface Props { cluster: Schema<"ClusterReport"> }

const change = (what: string, dialog: VNode) =>
  <Button needs="setCluster" kind="link" label={`Change ${what}`} onClick={() => openDialog(dialog)}>Change</Button>;

const Unset = () => <span class="quiet">Not set</span>;

const Hash = ({ name, text }: { name: string; text?: string }) =>
  text ? <Fact name={name} action={<CopyButton text={text} what={`the ${name.toLowerCase()}`} />}><code>{text}</code></Fact> : null;

function Access({ cluster: { https, address } }: Props) {
  const port = <ChangeSetting setting="https" initial={`${https?.port ?? ""}`} isInUse />;
  const shared = <ChangeSetting setting="address" initial={address?.address ?? ""} isInUse={location.hostname === address?.address} />;
  const url = <ChangeSetting setting="url" initial={https?.url ?? ""} isInUse={location.origin === https?.url} />;
  return (
    <Card id="access" title="Access" icon={Globe}>
      <Facts>
        <Fact name="HTTPS" action={https ? change("HTTPS", port) : <Button needs="setCluster" kind="link" onClick={switchHttpsOn}>Switch HTTPS on</Button>}>
          {https ? <p><a href={https.address}>{https.address}</a>, and port {https.port} of every node</p> : "Off"}
        </Fact>
        <Fact name="Address" action={change("the address of the cluster", shared)}>
          {address ? <p>{address.address}{address.node && <>, now on <Link page="nodes" name={address.node} /></>}</p> : <Unset />}
        </Fact>
        {https && <Fact name="URL" action={change("the URL", url)}>{https.url ?? <Unset />}</Fact>}
        <Fact name="Certificate">
          {https?.certificate === "cluster" ? `Self-signed, ${https.isShared ? "for all nodes" : "for this node only"}` : https?.certificate}
        </Fact>
        <Hash name="Fingerprint" text={https?.fingerprint} />
        <Hash name="Pin" text={https?.pin} />
      </Facts>
      {[https?.problem, address?.problem].map(problem => problem && <Warning key={problem}>{problem}</Warning>)}
      {!address && <p>With an address of its own, the cluster keeps one bookmark for the web UI and for forwarded ports when a host fails.</p>}
    </Card>
  );
}

const Defaults = ({ cluster: { defaultEncryption = "none", pathMtu, transitRange, mesh } }: Props) => (
  <Card id="overlays" title="Networks between the hosts" icon={Network}>
    <Facts>
      <Fact name="Encryption" action={change("the default encryption", <ChangeEncryption initial={defaultEncryption} />)}>
        {defaultEncryption === "none" ? "Off" : "WireGuard"} for new vxlan networks
      </Fact>
      <Fact name="Path MTU" action={change("the path MTU", <ChangeSetting setting="pathMtu" initial={`${pathMtu ?? ""}`} />)}>
        {pathMtu ? `${pathMtu} bytes` : <Unset />}
      </Fact>
      <Fact name="Transit range"
        action={change("the transit range", <ChangeSetting setting="transitRange" initial={transitRange ?? ""} />)}>
        {transitRange}
      </Fact>
      <Fact name="Mesh" action={mesh?.state !== "changing" && change("the mesh", <ChangeMesh initial={mesh?.state ?? "off"} />)}>
        {!mesh || mesh.state === "off" ? "Off" : `${wordOf(mesh.state)}, UDP port ${mesh.port}`}
      </Fact>
      <Fact name="Range of the mesh"
        action={mesh?.state !== "changing" && change("the range", <ChangeSetting setting="meshRange" initial={mesh?.range ?? ""} />)}>
        {mesh?.range ?? "Automatic"}
      </Fact>
    </Facts>
    {mesh?.problem && <Warning>Mesh: {mesh.problem}</Warning>}
  </Card>
);

function Quorum({ cluster }: Props) {
  const members = [
    ...cluster.voters.map(voter => ({ ...voter, role: voter.name === cluster.leader ? "Leader" : "Voter" })),
    ...cluster.learners.map(learner => ({ ...learner, role: "Learner" })),
  ];
  const state = cluster.quorum
    ? <Badge tone={cluster.margin > 0 ? "good" : "warn"}>Survives {cluster.margin > 0 ? count(cluster.margin, "failure") : "no failure"}</Badge>
    : <Badge tone="bad">No quorum</Badge>;
  return (
    <Card id="quorum" title="Quorum" icon={Vote} actions={state}>
      <Table label="Voters" rows={members} keyOf={member => member.nodeId} empty={<p>This node knows no voters yet.</p>}
        columns={[
          { title: "Node", cell: member => <Link page="nodes" name={member.name} /> },
          { title: "Role", value: member => member.role },
          { title: "Health", cell: member => <State of={member.health} /> },
        ]} />
      {cluster.degraded.map(line => <Warning key={line}>{line}</Warning>)}
      <p>A quorum is a majority of the voters. Failover, new addresses of guests and the address of the cluster need it.</p>
    </Card>
  );
}

function Versions() {
  const present = nodes.value.filter(node => node.status !== "left"), versions = [...new Set(present.map(node => node.version))];
  return (
    <Card id="versions" title="Version" icon={PackageCheck} actions={versions.length > 1 && <Badge tone="warn">{versions.length} versions</Badge>}>
      <Facts>
        {versions.map(version => (
          <Fact key={version} name={version || "Unknown"}>{listOf(present.filter(node => node.version === version).map(node => node.name))}</Fact>
        ))}
      </Facts>
      <p>To upgrade all nodes in turn, run this as root on a node. Without an apt repository, add --package and the file. VMs keep running.</p>
      <div class="buttons"><Command text="kctl cluster upgrade" /></div>
    </Card>
  );
}

export function Cluster() {
  const answer = useQuery("getCluster", {});
  return (
    <>
      <SectionTitle />
      <Loaded answer={answer}>
        {cluster => (
          <>
            <Columns><Access cluster={cluster} /><Defaults cluster={cluster} /></Columns>
            <Columns><Quorum cluster={cluster} /><Versions /></Columns>
          </>
        )}
      </Loaded>
    </>
  );
}
