import { Ticket } from "lucide-preact";
import { call } from "../../api/client";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { may } from "../../api/user";
import { Badge } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, openDialog } from "../../kit/Dialog";
import { command } from "../../kit/format";
import { Card, Time } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Table, type Column } from "../../kit/Table";

type Invitation = Schema<"InvitationInfo">;

const STATES: Record<string, string> = { open: "Open", used: "Used up", expired: "Expired", revoked: "Revoked", outdated: "Ended" };

const usesOf = ({ usedBy, usesMax }: Invitation) => usesMax ? `${usedBy.length} of ${usesMax}` : `${usedBy.length}`;

const COLUMNS: Column<Invitation>[] = [
  { title: "ID", value: ({ id }) => id },
  {
    title: "State",
    value: ({ state }) => state,
    cell: ({ state }) => <Badge tone={state === "open" ? "good" : "quiet"}>{STATES[state] ?? state}</Badge>,
  },
  { title: "Node", value: ({ node }) => node },
  { title: "Expires", value: ({ expiresAt }) => expiresAt, cell: ({ expiresAt }) => <Time of={expiresAt} /> },
  { title: "Uses", value: usesOf },
  { title: "Used by", value: ({ usedBy }) => usedBy.join(", ") },
];

const Revoke = ({ id }: { id: string }) => (
  <ConfirmLoss title={`Revoke the invitation ${id}?`} submit="Revoke" command={command("kctl", "cluster", "revoke", id)}
    losses={["its token. The hosts that have used it stay in the cluster"]}
    onSubmit={async () => notify(`The invitation ${id} was revoked`, (await call("revokeInvitation", { name: id })).warnings)} />
);

/** Shows nothing while there is no invitation. */
export function Invitations() {
  const invitations = useQuery("listInvitations", may("listInvitations") ? {} : null).value ?? [];
  return invitations.length === 0 ? null : (
    <Card id="invitations" title="Join tokens" icon={Ticket}>
      <Table label="Join tokens" rows={invitations} keyOf={({ id }) => id} columns={COLUMNS} empty={null}
        actions={({ id, state }) => state === "open" && (
          <Button needs="revokeInvitation" kind="danger" label={`Revoke ${id}`} onClick={() => openDialog(<Revoke id={id} />)}>
            Revoke
          </Button>
        )} />
    </Card>
  );
}
