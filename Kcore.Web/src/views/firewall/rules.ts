// The members and rules of firewall groups. The daemon decides whom they match.

import { call } from "../../api/client";
import type { Schema } from "../../api/types";
import { askFirst } from "../../kit/Question";

export type Spec = Schema<"CreateGroupRequest">;

/** `allow` says who may connect to the members, and `outgoing` what the members may connect to. */
export type Direction = "allow" | "outgoing";

/** As in kctl, this rule stands for an empty list. */
export const NOBODY = "none";

/** A port list has commas, so only white space separates rules. */
export const parseRules = (text: string) => text.split(/\s+/).filter(Boolean);

export const incomingText = ({ allow }: Spec) => allow ? allow.join("  ") || "Nobody" : "Everybody";

export const outgoingText = ({ outgoing }: Spec) => outgoing ? outgoing.join("  ") || "Nothing" : "Everything";

/** The members of a dialog that changes a group. */
export function changeOf(name: string, request: Schema<"SetGroupRequest">) {
  const send = (dryRun: boolean) => call("setGroup", { name, dryRun }, request);
  return { onSubmit: async () => { await send(false); }, dryRun: { request, send: () => send(true) } };
}

/** Asks first if the change cuts a guest off, or opens it. */
export const changeGroup = (name: string, title: string, submit: string, request: Schema<"SetGroupRequest">) =>
  askFirst(title, submit, dryRun => call("setGroup", { name, dryRun }, request));

export const removeMember = (name: string, member: string) =>
  changeGroup(name, `Remove ${member} from ${name}?`, "Remove", { removeMembers: [member] });
