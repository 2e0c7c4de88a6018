// The form of a new VM, as a request and as a command. Pure.

import type { Schema } from "../../api/types";
import { command, parseSize, sizeText, words } from "../../kit/format";
import { imageIn } from "./ImageField";
import { parseLabels } from "./vm";

/** The tile for an image that is not in the catalogue. */
export const OWN = "own";

export const BLANK = {
  system: "", image: "", checksum: "", os: "", drivers: "", driversSum: "", name: "", network: "", cpu: "2", memory: "2", disk: "", protect: false,
  node: "", ip: "", keys: "", password: "", userData: "", description: "", labels: "", dataDisks: "", firmware: "", start: true,
  apart: "", storage: "",
};

export const APART = {
  label: "Keep apart as", placeholder: "Such as dns", hint: "VMs with the same name here get different nodes, where that is possible.",
};

export type NewVm = typeof BLANK;

export const keysIn = (text: string) => text.split("\n").map(key => key.trim()).filter(Boolean);

/** @param isIso Whether the image is an installer. */
export function requestOf(form: NewVm, isIso: boolean): Schema<"CreateVmRequest"> {
  const isOwn = form.system === OWN, image = isOwn ? imageIn(form.image, form.checksum) : { image: form.system };
  const disks = [...isIso ? [] : [image], ...words(form.dataDisks).map(text => ({ sizeBytes: parseSize(text) }))];
  const hasLogin = !isIso && !form.userData, keys = hasLogin ? keysIn(form.keys) : [];
  return {
    name: form.name, cpu: Number(form.cpu), memoryBytes: parseSize(form.memory), storageSizeBytes: parseSize(form.disk),
    nics: [{ network: form.network, ip: form.ip || undefined }], disks: disks.length > 0 ? disks : undefined,
    isos: isIso ? [image, ...form.drivers ? [imageIn(form.drivers, form.driversSum)] : []] : undefined,
    os: isOwn && form.os || undefined, firmware: form.firmware || undefined, protect: form.protect || undefined,
    targetNode: form.node || undefined, anyNode: !form.node || undefined, desiredState: form.start ? undefined : "stopped",
    sshKeys: keys.length > 0 ? keys : undefined, password: hasLogin && form.password || undefined, userData: form.userData ? `${form.userData}\n` : undefined,
    description: form.description || undefined, labels: form.labels ? parseLabels(words(form.labels)) : undefined,
    apart: form.apart || undefined, storageName: form.storage || undefined,
  };
}

/** Secrets and long texts are files or questions in the command. Data disks need further commands. */
export function commandOf(request: Schema<"CreateVmRequest">) {
  const flag = (name: string, value: string | number | undefined) => value ? [name, `${value}`] : [];
  const sized = (bytes: number | undefined) => bytes ? sizeText(bytes).replace(/\d$/, "$&G") : undefined;
  const name = request.name || "NAME", image = request.disks?.find(disk => disk.image !== undefined), [nic] = request.nics ?? [];
  const create = command(
    "kctl", "create", "vm", name, ...flag("--image", image?.image), ...flag("--image-sha256", image?.sha256),
    ...request.isos?.flatMap(iso => [...flag("--iso", iso.image), ...flag("--iso-sha256", iso.sha256)]) ?? [], ...flag("--os", request.os),
    ...flag("--network", nic?.network), ...flag("--ip", nic?.ip), ...flag("--cpus", request.cpu), ...flag("--memory", sized(request.memoryBytes)),
    ...flag("--disk", sized(request.storageSizeBytes)), ...flag("--firmware", request.firmware), ...flag("--ssh-key", request.sshKeys && "keys.pub"),
    ...flag("--password", request.password && "-"), ...flag("--user-data", request.userData && "user-data.yaml"),
    ...flag("--description", request.description), ...Object.entries(request.labels ?? {}).flatMap(([key, value]) => ["--label", `${key}=${value}`]),
    ...flag("--apart", request.apart), ...flag("--storage", request.storageName),
    ...flag("--target-node", request.targetNode), request.anyNode && "--any-node", request.protect && "--protect", request.desiredState && "--stopped");
  const attach = request.disks?.filter(disk => disk !== image).map(disk => command("kctl", "attach", "disk", name, "--size", sized(disk.sizeBytes))) ?? [];
  return [create, ...attach].join(" && ");
}
