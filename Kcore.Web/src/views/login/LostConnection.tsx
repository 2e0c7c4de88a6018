import { Unplug } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { Refusal, get } from "../../api/client";
import { hostOf, lost, nodes, servingNode } from "../../api/cluster";
import { isHttps } from "../../api/connection";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { Command } from "../../kit/Failure";
import { age, clock } from "../../kit/format";
import { handOver, originOf } from "./handover";
import "./login.css";

const NODES_MAX = 3, REFRESH = 60_000;

/** The addresses of the cluster must be known before the connection is lost. */
function useCluster() {
  const [cluster, setCluster] = useState<Schema<"ClusterReport">>();
  useEffect(() => {
    if (!isHttps) return undefined;
    const read = () => void get("getCluster", {}).then(setCluster, () => undefined), timer = setInterval(read, REFRESH);
    read();
    return () => clearInterval(timer);
  }, []);
  return cluster;
}

/** Returns the other places that serve the web UI. If only the address of the cluster has ended, the serving node is the best one. */
function alternativesOf(cluster: Schema<"ClusterReport"> | undefined) {
  const port = cluster?.https?.port ?? Number(location.port || 443), shared = cluster?.address?.address;
  const hosts = nodes.value.map(node => ({ ...node, address: hostOf(node) }));
  const serving = hosts.filter(node => node.name === servingNode.value);
  const others = hosts.filter(node => node.status === "alive" && node.name !== servingNode.value).slice(0, NODES_MAX);
  const rest = [...others, ...shared ? [{ name: shared, address: shared }] : []];
  return (shared === location.hostname ? [...serving, ...rest] : [...rest, ...serving])
    .map(({ name, address }) => ({ name, origin: originOf(address, port) })).filter(({ origin }) => origin !== location.origin);
}

/** Blames a node only at its own address. Any other address can fail while the node works. */
function causeOf(error: Error) {
  const server = isHttps ? nodes.value.find(node => hostOf(node) === location.hostname)?.name ?? location.hostname : "kctl ui";
  if (error instanceof TypeError) return `there is no connection to ${server}`;
  return error.name === "TimeoutError" ? `${isHttps ? server : "kcored"} does not answer` : error.message;
}

/** Says why the data is old, and leads to another node. */
export function LostConnection() {
  const cluster = useCluster();
  if (!lost.value) return null;
  const { error, since } = lost.value, alternatives = isHttps ? alternativesOf(cluster) : [];
  const next = error instanceof TypeError && !isHttps ? "kctl ui" : (error instanceof Refusal && error.problem.next) || "systemctl status kcored";
  return (
    <div class="lost callout bad" role="alert">
      <Unplug />
      <div>
        <strong>Old data: {causeOf(error)}</strong>
        <p>
          {since && <>This page shows the state of <b>{clock(since)}</b><span aria-live="off"> ({age(since)} ago)</span>. </>}
          It continues by itself when there is an answer.
        </p>
        {cluster?.address?.address === location.hostname
          && <p>This is the address of the cluster, which ends without a quorum. Nodes and their VMs may still run.</p>}
        {alternatives.length === 0 ? <Command text={next} /> : (
          <div class="buttons">
            {alternatives.map(({ name, origin }) => <Button key={origin} onClick={() => handOver(origin)}>Continue on {name}</Button>)}
          </div>
        )}
      </div>
    </div>
  );
}
