import { Disc3, Download, Trash2, Upload } from "lucide-preact";
import { Refusal, call, each, follow, type Report } from "../../api/client";
import { servers, servingNode } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, openDialog, useClose } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Select, useForm } from "../../kit/Form";
import { command, count, listOf, size } from "../../kit/format";
import { Empty, Loaded, Time } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Progress } from "../../kit/Progress";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { createVmFrom } from "../vms/CreateVm";
import { ImageField, imageIn } from "../vms/ImageField";
import { UploadTile } from "./UploadTile";
import { KINDS, WaitingUploads } from "./WaitingUploads";

type Image = Schema<"ImageInfo"> & { nodes: string[] };

const keyOf = (image: Schema<"ImageInfo">) => `${image.name} ${image.sha256} ${image.state}`;

/** One row for each image. Different files with one name have a row each. */
function merge(all: Schema<"ImageInfo">[]) {
  const rows = new Map<string, Image>();
  for (const image of all) {
    const row = rows.get(keyOf(image)) ?? { ...image, nodes: [] };
    row.nodes.push(image.node);
    rows.set(keyOf(image), row);
  }
  return [...rows.values()];
}

function UploadImage() {
  const close = useClose();
  return (
    <Dialog title="Upload" outcome="The upload goes on if you close this dialog.">
      <UploadTile onDone={close} />
      <p>All nodes can use an uploaded image. An OVA file or a backup of Proxmox leads to its import.</p>
      <p>To continue an incomplete upload, choose the same file again.</p>
    </Dialog>
  );
}

function DownloadImage() {
  const nodes = servers.value.map(node => node.name);
  const { values, field } = useForm({ image: "", checksum: "", node: nodes.find(node => node === servingNode.value) ?? nodes[0] ?? "" });
  const request = { ...imageIn(values.image, values.checksum), targetNode: values.node };

  async function download(report: Report) {
    const { image, warnings } = await follow(report, "pullImage", {}, request);
    notify(`${image?.name ?? values.image} was downloaded`, warnings);
  }

  return (
    <Dialog title="Download an image" submit="Download" onSubmit={download} outcome="Other nodes fetch the image from this one."
      command={command("kctl", "pull", "image", values.image || "IMAGE", request.sha256 && "--sha256", request.sha256, "--target-node", values.node)}>
      <ImageField label="Image" required image={field("image")} checksum={field("checksum")} />
      <Select label="Node" options={nodes} {...field("node")} />
    </Dialog>
  );
}

const upload = () => openDialog(<UploadImage />);

/** The deletion in the cluster does not reach an image that a node does not offer. */
async function deleteEverywhere({ name, sha256, state, nodes }: Image) {
  for (const where of [...sha256 ? [{ sha256 }] : [], ...state === "Unavailable" ? [] : nodes.map(targetNode => ({ targetNode }))]) {
    await call("deleteImage", { name, ...where }).catch((error: unknown) => {
      if (!(error instanceof Refusal && error.problem.code === "NotFound")) throw error;
    });
  }
}

function remove(images: Image[]) {
  const left = [...images];
  openDialog(
    <ConfirmLoss title={`Delete ${images.length === 1 ? images[0]?.name ?? "" : count(images.length, "image")}?`} submit="Delete"
      losses={images.map(image => `${image.name} on ${listOf(image.nodes)}`)} outcome="VMs keep their disks and ISO files."
      onSubmit={() => each(left, deleteEverywhere)} />);
}

const COLUMNS: Column<Image>[] = [
  { title: "Name", value: image => image.name },
  {
    title: "Kind", value: image => KINDS[image.kind ?? ""] ?? "",
    cell: image => image.state === "Ready" ? KINDS[image.kind ?? ""] : image.progress ? <Progress of={image.progress} /> : <State of={image.state} />,
  },
  { title: "Size", kind: "number", order: image => image.sizeBytes, cell: image => image.sizeBytes ? size(image.sizeBytes) : "–" },
  { title: "Nodes", kind: "text", value: image => image.nodes.join(" "), cell: image => listOf(image.nodes) },
  { title: "Added", order: image => Date.parse(image.pulledAt ?? "") || 0, cell: image => image.pulledAt && <Time of={image.pulledAt} /> },
  { title: "Source", kind: "text", value: image => image.source },
];

export function Images() {
  const answer = useQuery("listImages", { all: true });
  return (
    <>
      <SectionTitle>
        <Button needs="pullImage" icon={Download} onClick={() => openDialog(<DownloadImage />)}>Download</Button>
        <Button needs="createFileUpload" kind="primary" icon={Upload} onClick={upload}>Upload</Button>
      </SectionTitle>
      <WaitingUploads onContinue={upload} />
      <Loaded answer={answer}>
        {all => <>
          {merge(all.filter(image => image.state === "Invalid")).map(file => (
            <Warning key={file.name}>{file.name} on {listOf(file.nodes)} cannot be used: {file.source}</Warning>
          ))}
          <List id="images" label="Images" placeholder="Filter by name or node" columns={COLUMNS} keyOf={keyOf}
            rows={merge(all.filter(image => ["Ready", "Pulling", "Unavailable"].includes(image.state)))}
            bulk={chosen => [{ label: "Delete…", icon: Trash2, needs: "deleteImage", isDanger: true, run: () => remove(chosen) }]}
            actions={image => image.state !== "Pulling" && <>
              {image.state === "Ready" && (
                <Button needs="createVm" label={`Create VM from ${image.name}`} onClick={() => createVmFrom(image.name)}>Create VM</Button>
              )}
              <Button needs="deleteImage" kind="plain" icon={Trash2} label={`Delete ${image.name}`} onClick={() => remove([image])} />
            </>}
            empty={
              <Empty icon={Disc3} title="No images yet" action={<Button needs="createFileUpload" icon={Upload} onClick={upload}>Upload an ISO file</Button>}>
                Upload an installer or a disk image. Systems such as Debian are downloaded when the first VM needs them.
              </Empty>
            } />
        </>}
      </Loaded>
    </>
  );
}
