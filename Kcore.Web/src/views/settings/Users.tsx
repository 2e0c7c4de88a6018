import { MonitorSmartphone, Plus, UsersRound } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { isHttps } from "../../api/connection";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { user } from "../../api/user";
import { Badge } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, STAY_OPEN, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Checkbox, Select, useEdit, useForm } from "../../kit/Form";
import { command, listOf, momentInText, words } from "../../kit/format";
import { Card, Empty, Fact, Facts, Loaded } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Table, type Column } from "../../kit/Table";
import { Logins } from "../login/Logins";
import { SectionTitle } from "../sections";
import { COLUMNS, DURATIONS, Rights, Secret, isOver, secondsOf, useNewAccount, type Account } from "./accounts";
import { HttpsIsOff } from "./ClusterSettings";

type Receipt = Schema<"AccountReceipt">;

const ENDS = DURATIONS.map(({ value, label }) => ({ value, label: `After ${label}` }));

const LoginLink = ({ receipt }: { receipt: Receipt }) => (
  <Dialog title={`Login link for ${receipt.name}`}>
    <p>Send this link to {receipt.name}, who then chooses a password. It works once, until {momentInText(receipt.expiresAt)}, and is shown only now.</p>
    <Secret text={receipt.link ?? ""} what="the link" />
    {receipt.verb === "updated" && <p>Earlier links of {receipt.name} no longer work.</p>}
  </Dialog>
);

function AddUser({ users }: { users: Account[] }) {
  const { request, fields, command: line } = useNewAccount("user", users), [receipt, setReceipt] = useState<Receipt>();
  return receipt ? <LoginLink receipt={receipt} /> : (
    <Dialog title="Add a user" submit="Add user" command={line} outcome="You get a link for the first login."
      onSubmit={async () => { setReceipt(await call("createUser", {}, request)); return STAY_OPEN; }}>
      {fields}
    </Dialog>
  );
}

function ChangeUser({ account }: { account: Account }) {
  const { name } = account, { values, changes, isChanged, field } = useEdit(
    { role: account.role, vms: account.vms?.join(" ") ?? "", days: "", resetTotp: false },
    ({ role, vms, days, resetTotp }) =>
      ({ role, vms: role === "admin" || !vms ? ["*"] : words(vms), expiresAfterSeconds: secondsOf(days), resetTotp }));
  const flags = [
    ...changes.role ? ["--role", changes.role] : [],
    ...changes.vms?.flatMap(pattern => ["--vms", pattern]) ?? [],
    ...values.days ? ["--expires", values.days === "0" ? "never" : `${values.days}d`] : [],
    ...changes.resetTotp ? ["--reset-totp"] : [],
  ];
  return (
    <Dialog title={`Change the user ${name}`} submit="Save" disabled={!isChanged} command={command("kctl", "set", "user", name, ...flags)}
      outcome="New rights count at once, also for the tokens of this user, and end open consoles."
      onSubmit={async () => notify(`The user ${name} was changed`, (await call("setUser", { name }, changes)).warnings)}>
      <Rights role={field("role")} vms={field("vms")} />
      <Select label="Access ends" options={[{ value: "", label: "As before" }, { value: "0", label: "Never" }, ...ENDS]}
        {...field("days")} />
      {account.hasTotp && (
        <Checkbox label="Reset the second factor" hint="For a lost phone. The next login needs no code." {...field("resetTotp")} />
      )}
      {isHttps && name === user.value?.name && changes.role
        && <Warning>This is your own user. Only another admin or root can make you an admin again.</Warning>}
    </Dialog>
  );
}

function DeleteUser({ name }: { name: string }) {
  const own = useQuery("listTokens", {}).value?.filter(token => token.user?.toLowerCase() === name.toLowerCase()) ?? [];
  const { values: { keepTokens }, field } = useForm({ keepTokens: false });
  const losses = ["the password, the login links and all logins of this user. Open consoles end, and VMs stay"];
  if (own.length > 0 && !keepTokens) {
    losses.push(`the access of all programs that use the tokens of this user: ${listOf(own.map(token => token.name), Infinity)}`);
  }

  return (
    <ConfirmLoss title={`Delete the user ${name}?`} submit="Delete" losses={losses}
      command={command("kctl", "delete", "user", name, ...keepTokens ? ["--keep-tokens"] : [])}
      onSubmit={async () => notify(`The user ${name} was deleted`, (await call("deleteUser", { name, keepTokens })).warnings)}>
      {own.length > 0 && (
        <Checkbox label="Keep the tokens" {...field("keepTokens")}
          hint={`They keep their present rights, also for ${name} if this person still has them.`} />
      )}
      {isHttps && name === user.value?.name && <Warning>This is your own user. You will be logged out, and cannot log in again.</Warning>}
    </ConfirmLoss>
  );
}

function RequireTotp({ isOn, users }: { isOn: boolean; users: Account[] }) {
  const requireTotp = isOn ? "off" : "on", lacking = users.filter(account => !account.hasTotp).map(account => account.name);
  const save = async () => notify("The setting was saved", (await call("setCluster", {}, { requireTotp })).warnings);
  return (
    <Dialog title={isOn ? "Make the second factor optional?" : "Require a second factor?"} submit={isOn ? "Make optional" : "Require"}
      command={command("kctl", "set", "cluster", "--require-totp", requireTotp)} onSubmit={save}>
      <p>{isOn ? "Users keep their second factors, and can turn them off." : "A user without one can then only set it up."}</p>
      {!isOn && <p>Tokens need no second factor.</p>}
      {!isOn && lacking.length > 0 && <Warning>These users have none yet, and their open consoles end: {listOf(lacking)}.</Warning>}
    </Dialog>
  );
}

const setIf = (isSet?: boolean) => isSet ? <Badge tone="good">Set</Badge> : <Badge tone="quiet">Not set</Badge>;

const CREDENTIALS: Column<Account>[] = [
  { title: "Password", cell: account => setIf(account.hasPassword) },
  { title: "Second factor", cell: account => setIf(account.hasTotp) },
];

export function Users() {
  const answer = useQuery("listUsers", {}), cluster = useQuery("getCluster", {}).value, isOff = cluster !== undefined && !cluster.https;
  const add = () => openDialog(<AddUser users={answer.value ?? []} />);
  const isRequired = cluster?.requiresTotp ?? false;
  const changeTotp = () => openDialog(<RequireTotp isOn={isRequired} users={answer.value ?? []} />);
  const newLink = async (name: string) => openDialog(<LoginLink receipt={await call("createUser", {}, { name })} />);
  return (
    <>
      <SectionTitle><Button needs="createUser" kind="primary" icon={Plus} disabled={isOff} onClick={add}>Add user</Button></SectionTitle>
      {isOff && <HttpsIsOff>Users cannot log in, because HTTPS is off.</HttpsIsOff>}
      <Loaded answer={answer}>
        {users => (
          <Card id="users" title="Users" icon={UsersRound}>
            <Table label="Users" rows={users} keyOf={account => account.name}
              columns={[...COLUMNS, ...CREDENTIALS]}
              actions={account => <>
                <Button needs="setUser" label={`Change ${account.name}`} onClick={() => openDialog(<ChangeUser account={account} />)}>
                  Change
                </Button>
                <Button needs="createUser" label={`New link for ${account.name}`} disabled={isOff || isOver(account)} onClick={() => newLink(account.name)}>
                  New link
                </Button>
                <Button needs="deleteUser" kind="danger" label={`Delete ${account.name}`} onClick={() => openDialog(<DeleteUser name={account.name} />)}>
                  Delete
                </Button>
              </>}
              empty={(
                <Empty icon={UsersRound} title="No users" action={<Button needs="createUser" disabled={isOff} onClick={add}>Add the first user</Button>}>
                  A user has a role, and logs in to the web UI on any node with a password.
                </Empty>
              )} />
            {cluster && (
              <Facts>
                <Fact name="Second factor"
                  action={<Button needs="setCluster" kind="link" label="Change the requirement" onClick={changeTotp}>Change</Button>}>
                  {isRequired ? "Required of all users" : "Optional"}
                </Fact>
              </Facts>
            )}
            {users.length > 0 && <p>A new link replaces a forgotten password. Users set up a second factor in their own menu.</p>}
          </Card>
        )}
      </Loaded>
      {Boolean(answer.value?.length) && <Card id="logins" title="Logins" icon={MonitorSmartphone}><Logins /></Card>}
    </>
  );
}
