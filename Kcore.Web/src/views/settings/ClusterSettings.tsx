// The dialogs that change a setting of the cluster.

import type { ComponentChildren } from "preact";
import { call } from "../../api/client";
import { isHttps } from "../../api/connection";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Radios, TextField, useEdit } from "../../kit/Form";
import { command } from "../../kit/format";
import { notify } from "../../kit/notices";

const TEXTS = {
  https: {
    title: "HTTPS", label: "Port", words: ["set", "cluster", "--https"],
    hint: "All nodes serve the web UI and the API on this TCP port. An empty field switches HTTPS off.",
  },
  address: {
    title: "Address of the cluster", label: "IPv4 address", words: ["set", "cluster", "--address"],
    hint: "A free address in the LAN of the hosts, outside the range of its DHCP server. It moves to another node if its node fails. Empty removes it.",
  },
  url: {
    title: "URL of the web UI", label: "URL", words: ["set", "cluster", "--url"],
    hint: "A name in the DNS or a reverse proxy, such as https://kcore.example.org. Login links use it. Empty removes it.",
  },
  meshRange: {
    title: "Range of the mesh", label: "IPv4 range", words: ["set", "cluster", "--mesh-range"],
    hint: "A private range of /17 for the nodes. A change stops traffic between hosts for a moment. Empty lets the next switch choose.",
  },
  transitRange: {
    title: "Transit range", label: "IPv4 range", words: ["cluster", "set", "transit-range"],
    hint: "A range of /18 from which the nodes route to guests on other nodes. Change it if your LAN uses the same addresses.",
  },
  pathMtu: {
    title: "Path MTU", label: "Bytes", words: ["cluster", "set", "path-mtu"],
    hint: "The largest packet that all paths between the hosts carry. Overlays derive their MTU from it. Empty uses the MTU of each host.",
  },
};

export type Setting = keyof typeof TEXTS;

async function save(title: string, request: Schema<"ClusterSettingsRequest">) {
  notify(`${title} was saved`, (await call("setCluster", {}, request)).warnings);
}

/** `isInUse` means that this page is connected through the present value. */
interface SettingProps { setting: Setting; initial: string; proposed?: string; isInUse?: boolean }

export function ChangeSetting({ setting, initial, proposed = initial, isInUse }: SettingProps) {
  const unset = setting === "meshRange" ? "auto" : "off", isRequired = setting === "transitRange";
  const { values, field, changes, isChanged } =
    useEdit({ [setting]: initial }, all => ({ [setting]: all[setting] || unset }), { [setting]: proposed });
  const { title, label, hint, words } = TEXTS[setting], value = values[setting] || unset;
  return (
    <Dialog title={title} submit="Save" command={command("kctl", ...words, value)} disabled={!isChanged}
      onSubmit={() => save(title, changes)}>
      <TextField label={label} hint={hint} required={isRequired} {...field(setting)} />
      {isHttps && isInUse && isChanged && (
        <Warning>
          This page will lose its connection.{" "}
          {setting === "https" && value === "off" ? "Only a shell on a node can switch HTTPS on again." : "Log in again at the new address, or on a node."}
        </Warning>
      )}
    </Dialog>
  );
}

export function ChangeEncryption({ initial }: { initial: string }) {
  const { values: { encryption }, field, changes, isChanged } = useEdit({ encryption: initial }, all => all), title = "Default encryption";
  return (
    <Dialog title={title} submit="Save" command={command("kctl", "cluster", "set", "encryption", encryption)} outcome="Existing networks do not change."
      disabled={!isChanged} onSubmit={() => save(title, changes)}>
      <Radios label="Traffic of new vxlan networks" {...field("encryption")}
        options={[
          { value: "none", label: "Not encrypted", hint: "For hosts in a LAN that you trust." },
          { value: "wireguard", label: "WireGuard", hint: "Encrypts the traffic between the hosts, and lowers the MTU of the guests." },
        ]} />
    </Dialog>
  );
}

export function ChangeMesh({ initial }: { initial: string }) {
  const { values: { mesh }, field, changes, isChanged } = useEdit({ mesh: initial }, all => all);
  const begin = async () => notify("The change of the mesh has begun", (await call("setCluster", {}, changes)).warnings);
  return (
    <Dialog title="Mesh" submit="Save" command={command("kctl", "set", "cluster", "--mesh", mesh)} disabled={!isChanged} onSubmit={begin}>
      <Radios label="Nodes reach each other" {...field("mesh")}
        options={[
          { value: "off", label: "At the addresses of their hosts", hint: "For hosts that reach each other by IPv4 and without NAT." },
          { value: "on", label: "Through the mesh", hint: "WireGuard at one UDP port, also behind NAT. It lowers the MTU of the guests." },
        ]} />
      {isChanged && (
        <Warning>No guest restarts, but traffic between hosts stops for a moment, and open connections of guests can hang.</Warning>
      )}
    </Dialog>
  );
}

export const switchHttpsOn = () => openDialog(<ChangeSetting setting="https" initial="" proposed="8443" />);

export const HttpsIsOff = ({ children }: { children: ComponentChildren }) =>
  <Warning action={<Button needs="setCluster" onClick={switchHttpsOn}>Switch HTTPS on</Button>}>{children}</Warning>;
