import { KeyRound, LoaderCircle, LogOut, MonitorSmartphone, ShieldCheck } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { call } from "../../api/client";
import { isHttps } from "../../api/connection";
import type { Schema } from "../../api/types";
import { user } from "../../api/user";
import { Button } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { Command, Failure, Warning } from "../../kit/Failure";
import { TextField, useForm } from "../../kit/Form";
import { command } from "../../kit/format";
import type { Items } from "../../kit/Menu";
import { admit, enter, logIn, logOut, nameIn, normalised, resume, step, type Step } from "./entry";
import { OwnLogins } from "./Logins";
import { ChangePassword, useNewPassword } from "./Password";
import { CodeField, Offer, openSecondFactor } from "./SecondFactor";
import "./login.css";

interface PageProps { title: string; lead?: ComponentChildren; foot?: ComponentChildren; children?: ComponentChildren }

function Page({ title, lead, foot, children }: PageProps) {
  const page = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    document.title = `${title} – Kcore`;
    page.current?.querySelector<HTMLElement>("[autofocus]")?.focus();
  }, [title]);
  return (
    <main class="entrance" ref={page}>
      <span class="brand"><img src="icon.svg" alt="" width="32" height="32" />Kcore</span>
      <section class="card stack" id="login"><div><h1>{title}</h1>{lead && <p>{lead}</p>}</div>{children}</section>
      {foot}
    </main>
  );
}

/** `error` is shown until the first attempt. */
function Form({ submit, error: first, onSubmit, children }: { submit: string; error?: Error; onSubmit: () => Promise<void>; children: ComponentChildren }) {
  const [error, setError] = useState(first), [isBusy, setBusy] = useState(false);

  async function run() {
    setError(undefined);
    setBusy(true);
    await onSubmit().catch((thrown: Error) => setError(thrown));
    setBusy(false);
  }

  return (
    <form class="stack" method="post" onSubmit={event => { event.preventDefault(); if (!isBusy) void run(); }}>
      {children}
      {error && <Failure error={error} />}
      <button type="submit" class="button primary" aria-busy={isBusy}>{isBusy && <LoaderCircle class="spin" />}{submit}</button>
    </form>
  );
}

function LogIn({ note, error }: { note?: string; error?: Error }) {
  const { values, typed, field } = useForm({ name: "", password: "" });
  const help = (
    <details>
      <summary>No password, or forgotten?</summary>
      <p>A login link lets you set one. An admin creates it under Settings, or root on any node with:</p>
      <Command text={command("kctl", "create", "user", values.name || "admin")} />
    </details>
  );
  return (
    <Page title="Log in" lead="Your password works on every node." foot={help}>
      {note && <div role="alert"><Warning>{note}</Warning></div>}
      <Form submit="Log in" error={error} onSubmit={() => logIn({ name: values.name, password: normalised(typed.password) })}>
        <TextField label="Name" autocomplete="username" required autofocus {...field("name")} />
        <TextField label="Password" type="password" autocomplete="current-password" required {...field("password")} />
      </Form>
    </Page>
  );
}

function EnterCode({ request }: { request: Schema<"LoginRequest"> }) {
  const { values, field } = useForm({ totp: "" });
  const help = (
    <details>
      <summary>Lost your phone?</summary>
      <p>An admin resets your second factor under Settings, or root on any node with:</p>
      <Command text={command("kctl", "set", "user", request.name ?? nameIn(request.code ?? "") ?? "NAME", "--reset-totp")} />
    </details>
  );
  return (
    <Page title="Second factor" lead="Open the authenticator app on your phone." foot={help}>
      <Form submit="Log in" onSubmit={() => logIn({ ...request, ...values })}><CodeField autofocus {...field("totp")} /></Form>
    </Page>
  );
}

function ChoosePassword({ account }: { account: Schema<"AccountInfo"> }) {
  const { fields, save } = useNewPassword(account);

  // The login of a link may set a password without the present one, so it must not stay.
  const other = <Button kind="link" onClick={logOut}>{account.hasPassword ? "Log in with my password" : "Log out"}</Button>;
  return (
    <Page title="Choose a password" foot={other} lead={<>Your name is <b>{account.name}</b>. With it and this password, you can log in on every node.</>}>
      <Form submit="Set password" onSubmit={async () => admit(await save())}>{fields}</Form>
    </Page>
  );
}

function SetUpTotp({ offer }: { offer: Schema<"TotpOffer"> }) {
  const { typed, field } = useForm({ totp: "", password: "" });

  async function save() {
    await call("setTotp", {}, { secret: offer.secret, totp: typed.totp, password: normalised(typed.password) });
    await resume();
  }

  return (
    <Page title="Set up a second factor" lead="This cluster requires one." foot={<Button kind="link" onClick={logOut}>Log out</Button>}>
      <Form submit="Turn on" onSubmit={save}>
        <Offer {...offer} />
        <TextField label="Your password" type="password" autocomplete="current-password" required {...field("password")} />
        <CodeField {...field("totp")} />
      </Form>
    </Page>
  );
}

const Question = ({ offered, present, answer }: Extract<Step, { kind: "ask" }>) => (
  <Page title={`Continue as ${offered}?`} lead={present && <>You are logged in as <b>{present}</b>.</>}>
    <Warning>The address that you have opened contains a login of {offered}. Continue only if it is yours.</Warning>
    <Button kind="primary" onClick={() => answer(true)}>Continue as {offered}</Button>
    <Button onClick={() => answer(false)}>{present ? `Stay ${present}` : "Log in as another user"}</Button>
  </Page>
);

/** Shows its children as soon as the user is known. */
export function Session({ children }: { children: ComponentChildren }) {
  useLayoutEffect(() => { void enter(); }, []);
  const now = step.value;
  if (now.kind === "inside") return <>{children}</>;
  if (now.kind === "form") return <LogIn note={now.note} error={now.error} />;
  if (now.kind === "totp") return <EnterCode request={now.request} />;
  if (now.kind === "password") return <ChoosePassword account={now.account} />;
  if (now.kind === "setup") return <SetUpTotp offer={now.offer} />;
  if (now.kind === "ask") return <Question {...now} />;
  return now.error ? <Page title="No answer" lead="This page continues by itself when there is an answer."><Failure error={now.error} /></Page> : null;
}

/** With `kctl ui`, there is no login. */
export function accountItems(): Items {
  const account = user.value;
  return isHttps && account ? [
    account.hasPassword && { label: "Change password…", icon: KeyRound, needs: "setPassword", run: () => openDialog(<ChangePassword account={account} />) },
    account.hasPassword && { label: "Second factor…", icon: ShieldCheck, needs: "setTotp", run: openSecondFactor },
    { label: "Your logins…", icon: MonitorSmartphone, needs: "listLogins", run: () => openDialog(<OwnLogins name={account.name} />) },
    { label: "Log out", icon: LogOut, run: logOut },
  ] : [];
}
