// Takes a login to another node. The token travels in the fragment of the address, which a browser sends to no server.

import { Refusal } from "../../api/client";
import { hostOf } from "../../api/cluster";
import { token } from "../../api/connection";
import type { Node, Problem, Schema } from "../../api/types";

const PREFIX = "#login=", TIMEOUT = 10_000;

export const originOf = (address: string, port: number) => new URL(`https://${address.includes(":") ? `[${address}]` : address}:${port}`).origin;

export const hasHandover = () => location.hash.startsWith(PREFIX);

/** Opens the present view on another node. The referrer proves to that page where the user comes from. */
export function handOver(origin: string) {
  const values = new URLSearchParams({ login: token() ?? "", view: location.hash.slice(1) });
  Object.assign(document.createElement("a"), { href: `${origin}/#${values}`, referrerPolicy: "origin" }).click();
}

/** Returns the secret that the address has, and removes it from the address and from the history of the tab. */
export function takeOffer(): { code?: string; token?: string } {
  const fragment = location.hash.slice(1), values = new URLSearchParams(fragment), isLink = location.pathname === "/login";
  if (!isLink && !hasHandover()) return {};
  history.replaceState(null, "", isLink ? "/" : `/#/${(values.get("view") ?? "").replace(/^\//, "")}`);
  dispatchEvent(new Event("hashchange"));
  return isLink ? { code: fragment } : { token: values.get("login")?.match(/^[\w.~-]{1,200}$/)?.[0] };
}

/** Reads with a token that the browser has not accepted yet. */
async function readWith<T>(secret: string, path: string) {
  const response = await fetch(`./v1/${path}`, { headers: { Authorization: `Bearer ${secret}` }, signal: AbortSignal.timeout(TIMEOUT) });
  if (!response.ok) throw new Refusal(await response.json() as Problem);
  return await response.json() as T;
}

export const ownerOf = (secret: string) => readWith<Schema<"AccountInfo">>(secret, "whoami");

/** Whether a page of this cluster has opened the present one. */
export async function comesFromCluster(secret: string) {
  try {
    const from = new URL(document.referrer).origin, port = Number(location.port || 443);
    if ((await readWith<Node[]>(secret, "nodes")).some(node => originOf(hostOf(node), port) === from)) return true;
    const { https, address } = await readWith<Schema<"ClusterReport">>(secret, "cluster");
    return from === https?.url || (address !== undefined && from === originOf(address.address, port));
  } catch {
    // Without a referrer or an answer, the user decides.
    return false;
  }
}
