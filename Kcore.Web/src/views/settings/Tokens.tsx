import { KeyRound, Plus } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { isHttps } from "../../api/connection";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, STAY_OPEN, openDialog } from "../../kit/Dialog";
import { useForm } from "../../kit/Form";
import { command, momentInText } from "../../kit/format";
import { Card, Empty, Loaded } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Table } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { COLUMNS, Duration, Secret, secondsOf, useNewAccount, type Account } from "./accounts";
import { HttpsIsOff } from "./ClusterSettings";

type Receipt = Schema<"AccountReceipt">;

function NewToken({ receipt }: { receipt: Receipt }) {
  // A proxy at the URL of the cluster has another certificate, so the pin of the nodes would not match.
  const https = useQuery("getCluster", {}).value?.https, pin = https?.url ? undefined : https?.pin;
  const variables = Object.entries({ KCORE_HOST: https?.address, KCORE_TOKEN: receipt.token, KCORE_PIN: pin });
  return (
    <Dialog title={`The token ${receipt.name}`}>
      <p>The token is shown only now, and works until {momentInText(receipt.expiresAt)}. With these variables, kctl works on another computer:</p>
      <Secret what="the variables" text={variables.flatMap(([name, value]) => value ? `export ${name}=${command(value)}` : []).join("\n")} />
      <p>Other programs send the token in the header <code>Authorization: Bearer</code>.</p>
    </Dialog>
  );
}

function CreateToken({ tokens }: { tokens: Account[] }) {
  const { request, fields, command: line } = useNewAccount("token", tokens), [receipt, setReceipt] = useState<Receipt>();
  return receipt ? <NewToken receipt={receipt} /> : (
    <Dialog title="Create a token" submit="Create token" command={line} outcome="The token is shown once."
      onSubmit={async () => { setReceipt(await call("createToken", {}, request)); return STAY_OPEN; }}>
      {fields}
      {isHttps && <p>The token belongs to your user. It never has more rights than this user, and ends with it.</p>}
    </Dialog>
  );
}

function RenewToken({ name }: { name: string }) {
  const { values: { days }, field } = useForm({ days: "90" });

  async function renew() {
    await call("renewToken", { name }, { expiresAfterSeconds: secondsOf(days) });
    notify(`The token ${name} was renewed`);
  }

  return (
    <Dialog title={`Renew the token ${name}`} submit="Renew" command={command("kctl", "set", "token", name, "--expires", `${days}d`)} onSubmit={renew}>
      <p>The time counts from now. The secret stays the same, so its programs need no change.</p>
      <Duration {...field("days")} />
    </Dialog>
  );
}

const DeleteToken = ({ name }: { name: string }) => (
  <ConfirmLoss title={`Delete the token ${name}?`} submit="Delete" command={command("kctl", "delete", "token", name)}
    losses={["the access of all programs that use this token. Their open connections end"]}
    onSubmit={async () => notify(`The token ${name} was deleted`, (await call("deleteToken", { name })).warnings)} />
);

const creatorOf = ({ createdBy = "Not known", user }: Account) => user && user !== createdBy ? `${user} via ${createdBy}` : createdBy;

export function Tokens() {
  const answer = useQuery("listTokens", {}), cluster = useQuery("getCluster", {}).value;
  const create = () => openDialog(<CreateToken tokens={answer.value ?? []} />);
  return (
    <>
      <SectionTitle><Button needs="createToken" kind="primary" icon={Plus} onClick={create}>Create token</Button></SectionTitle>
      {cluster && !cluster.https && <HttpsIsOff>Other computers cannot use a token, because HTTPS is off.</HttpsIsOff>}
      <Loaded answer={answer}>
        {tokens => (
          <Card id="tokens" title="Tokens" icon={KeyRound}>
            <Table label="Tokens" rows={tokens} keyOf={token => token.name} columns={[...COLUMNS, { title: "Creator", value: creatorOf }]}
              actions={({ name }) => <>
                <Button needs="renewToken" label={`Renew ${name}`} onClick={() => openDialog(<RenewToken name={name} />)}>Renew</Button>
                <Button needs="deleteToken" kind="danger" label={`Delete ${name}`} onClick={() => openDialog(<DeleteToken name={name} />)}>Delete</Button>
              </>}
              empty={(
                <Empty icon={KeyRound} title="No tokens" action={<Button needs="createToken" onClick={create}>Create the first token</Button>}>
                  A token lets scripts, and kctl on other computers, use the API with a role.
                </Empty>
              )} />
          </Card>
        )}
      </Loaded>
    </>
  );
}
