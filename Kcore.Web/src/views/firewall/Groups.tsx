import { Plus, Shield } from "lucide-preact";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { listOf } from "../../kit/format";
import { Empty, Link, Loaded } from "../../kit/Layout";
import { href } from "../../kit/route";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { CreateGroup } from "./dialogs";
import { incomingText, outgoingText } from "./rules";

type Group = Schema<"GroupSummary">;

const Rules = ({ of, text }: { of: string[] | undefined; text: string }) =>
  <>{of?.length ? of.map((rule, i) => <div key={i}><code>{rule}</code></div>) : text}</>;

export const RULE_COLUMNS: Column<Group>[] = [
  { title: "Who may connect", kind: "text", value: g => incomingText(g.spec), cell: g => <Rules of={g.spec.allow} text={incomingText(g.spec)} /> },
  { title: "May connect to", kind: "text", value: g => outgoingText(g.spec), cell: g => <Rules of={g.spec.outgoing} text={outgoingText(g.spec)} /> },
];

export function Groups() {
  const answer = useQuery("listGroups", {});
  const columns: Column<Group>[] = [
    { title: "Name", value: group => group.name, cell: group => <Link page="groups" name={group.name} /> },
    {
      title: "Members", kind: "text", value: group => group.spec.members?.join(" "),
      cell: ({ spec: { members = [] }, unmatched }) =>
        <>{members.join(", ")}{unmatched && unmatched.length > 0 && <small class="warn">No guest matches {listOf(unmatched)}</small>}</>,
    },
    ...RULE_COLUMNS,
    { title: "NICs", kind: "number", value: group => group.nics },
  ];
  return (
    <>
      <SectionTitle>
        <Button needs="createGroup" kind="primary" icon={Plus} onClick={() => openDialog(<CreateGroup />)}>Create firewall group</Button>
      </SectionTitle>
      <Loaded answer={answer}>{rows => (
        <List id="groups" label="Firewall groups" placeholder="Name, member or rule" columns={columns} rows={rows} keyOf={group => group.name}
          hrefOf={group => href("groups", group.name)}
          empty={<Empty icon={Shield} title="No firewall groups">Guests accept connections from everybody. Create a group to say who may connect.</Empty>} />
      )}</Loaded>
    </>
  );
}
