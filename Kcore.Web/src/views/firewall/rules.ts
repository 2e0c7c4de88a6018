// The members and rules of firewall groups.

import { call } from "../../api/client";
import { vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";

export type Spec = Schema<"CreateGroupRequest">;

/** `allow` says who may connect to the members, and `outgoing` what the members may connect to. */
export type Direction = "allow" | "outgoing";

/** As in kctl, this rule stands for an empty list. */
export const NOBODY = "none";

/** In an outgoing rule, this word stands for the hosts of the cluster. */
export const HOSTS = "host";

/** A port list has commas, so only white space separates rules. */
export const parseRules = (text: string) => text.split(/\s+/).filter(Boolean);

export const withoutNobody = (rules: string[]) => rules.filter(rule => rule !== NOBODY);

/** A member can end with `*`, which stands for any text. */
export const matches = (member: string, guest: string) => member.endsWith("*") ? guest.startsWith(member.slice(0, -1)) : member === guest;

/** The group or guest that a rule names, if it names neither addresses nor everybody. */
export const peerOf = (rule: string) => /^(?!any(?:$|[:/]))([\w-]+)(?:$|[:/])/.exec(rule)?.[1];

export const incomingText = ({ allow }: Spec) => allow ? allow.join("  ") || "Nobody" : "Everybody";

export const outgoingText = ({ outgoing }: Spec) => outgoing ? outgoing.join("  ") || "Nothing" : "Everything";

export const guestNames = (nics: { name: string }[]) => [...new Set([...vms.value, ...nics].map(guest => guest.name))];

/** The names of all VMs, and of the NICs of other guests. */
export const useGuests = () => guestNames(useQuery("listNics", {}).value ?? []);

/** The guests that have no group after a member is removed, or no group that limits connections to them. */
export function exposedBy(guests: string[], groups: Spec[], name: string, member: string) {
  const limits = groups.some(group => group.name === name && group.allow);
  const rest = groups.filter(group => !limits || group.allow).flatMap(group => (group.members ?? []).filter(other => group.name !== name || other !== member));
  return guests.filter(guest => matches(member, guest) && !rest.some(other => matches(other, guest)));
}

export async function changeGroup(name: string, changes: Schema<"SetGroupRequest">) {
  await call("setGroup", { name }, changes);
}

export const addMembers = (name: string, members: string[]) => changeGroup(name, { members });

export const addRules = (name: string, direction: Direction, rules: string[]) => changeGroup(name, { [direction]: rules });
