// Decides what a visitor sees first: the web UI, the login form, or a question.

import { effect, signal } from "@preact/signals";
import { Refusal, call, get } from "../../api/client";
import { TOKEN_KEY, isHttps, keepToken, token } from "../../api/connection";
import { watch } from "../../api/query";
import type { Schema } from "../../api/types";
import { user } from "../../api/user";
import { notifyError } from "../../kit/notices";
import { comesFromCluster, hasHandover, ownerOf, takeOffer } from "./handover";

type Account = Schema<"AccountInfo">;

export type Step =
  | { kind: "wait"; error?: Error }
  | { kind: "form"; note?: string; error?: Error }
  | { kind: "ask"; offered: string; present?: string; answer: (accepts: boolean) => void }
  | { kind: "totp"; request: Schema<"LoginRequest"> }
  | { kind: "password"; account: Account }
  | { kind: "setup"; offer: Schema<"TotpOffer"> }
  | { kind: "inside" };

const RETRY = 3000;

export const step = signal<Step>({ kind: "wait" });

/** The same password must give the same bytes on every keyboard. The daemon has no tables for Unicode. */
export const normalised = (password: string) => password.normalize("NFKC");

/** Repeats a request until the daemon answers. Undefined means that it has refused the login. */
async function answerOf<T>(ask: () => Promise<T>, onRefused?: (refusal: Refusal) => void) {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (isHttps && error instanceof Refusal && ["Unauthenticated", "InvalidArgument"].includes(error.problem.code ?? "")) {
        onRefused?.(error);
        return undefined;
      }
      step.value = { kind: "wait", error: error as Error };
      await new Promise(done => setTimeout(done, RETRY));
    }
  }
}

/** Returns the user of a login link. A link has ~ in place of @. */
export const nameIn = (code: string) => /^kcore_(.+)_[0-9a-f]{64}$/.exec(code)?.[1]?.replaceAll("~", "@");

const needsTotp = (error: unknown) => error instanceof Refusal && error.problem.reason === "totp-required";

const identify = async () => isHttps && !token() ? undefined : await answerOf(() => get("whoAmI", {}));

const confirm = (offered: string, present?: Account) =>
  new Promise<boolean>(answer => { step.value = { kind: "ask", offered, present: present?.name, answer }; });

/** The daemon refuses the offer while too many nodes are down. The page then shows the reason, and tries again. */
async function beginSetup() {
  const offer = await answerOf(async () => (await get("whoAmI", {})).mustAddTotp ? call("offerTotp", {}) : undefined);
  if (offer) step.value = { kind: "setup", offer };
  else await resume();
}

/** Continues with the present state of the login. */
export async function resume() {
  proceed(await identify());
}

export function admit(account: Account) {
  if (account.mustAddTotp) {
    void beginSetup();
    return;
  }
  user.value = account;
  step.value = { kind: "inside" };
  if (!isHttps) return;

  // An admin can change the role while the page is open.
  const latest = watch("whoAmI", {});
  effect(() => { user.value = latest.value.value ?? account; });

  // An admin can also require a second factor, or reset it.
  effect(() => { if (latest.value.value?.mustAddTotp) location.reload(); });

  // A reload removes all data from the page. Before this point, a refusal is only a wrong password.
  addEventListener("unauthenticated", () => location.reload(), { once: true });
}

function proceed(account: Account | undefined) {
  if (!account) step.value = { kind: "form", note: token() ? "Your login has expired or was revoked." : undefined };
  else if (account.hasPassword === false || account.mayResetPassword) step.value = { kind: "password", account };
  else admit(account);
}

async function followLink(code: string, present?: Account) {
  const name = nameIn(code);
  if (present && name && name !== present.name && !await confirm(name, present)) return proceed(present);
  let refused: Refusal | undefined;
  const reply = await answerOf(() => call("logIn", {}, { code }), refusal => { refused = refusal; });
  if (reply) {
    keepToken(reply.token);
    return proceed(await identify());
  }
  if (needsTotp(refused)) {
    step.value = { kind: "totp", request: { code } };
    return;
  }
  const error = new Error(`The link did not work: ${refused?.message}`);
  if (present) notifyError(error);
  if (present) proceed(present);
  else step.value = { kind: "form", error };
}

/** Anybody with a login can make such an address. The user must agree, unless a page of this cluster has opened it and no other user is logged in. */
async function followHandover(secret: string, present?: Account) {
  const offered = await answerOf(() => ownerOf(secret));
  if (!offered && !present) step.value = { kind: "form", note: "Your login is not valid on this node." };
  else if (!offered || offered.name === present?.name) proceed(present);
  else if ((!present && await comesFromCluster(secret)) || await confirm(offered.name, present)) {
    keepToken(secret);
    proceed(offered);
  } else proceed(present);
}

export async function enter() {
  const offer = isHttps ? takeOffer() : {};
  if (isHttps) {
    // "storage" reports a login or a logout in another tab.
    addEventListener("storage", event => { if (event.key === TOKEN_KEY || event.key === null) location.reload(); });
    addEventListener("hashchange", () => { if (hasHandover()) location.reload(); });
  }
  const present = await identify();
  if (offer.code) await followLink(offer.code, present);
  else if (offer.token) await followHandover(offer.token, present);
  else proceed(present);
}

export async function logIn(request: Schema<"LoginRequest">) {
  try {
    keepToken((await call("logIn", {}, request)).token);
    proceed(await identify());
  } catch (error) {
    if (!needsTotp(error)) throw error;
    step.value = { kind: "totp", request };
  }
}

/** The browser forgets the token also if the node does not answer. */
export async function logOut() {
  try {
    await fetch("./v1/logout", { method: "POST", headers: { Authorization: `Bearer ${token() ?? ""}` }, signal: AbortSignal.timeout(RETRY) });
  } finally {
    keepToken(null);
    location.reload();
  }
}
