import { Upload as UploadIcon } from "lucide-preact";
import { call } from "../../api/client";
import { useQuery } from "../../api/query";
import { may } from "../../api/user";
import { Badge } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, openDialog } from "../../kit/Dialog";
import { size, sizeOf } from "../../kit/format";
import { Card, Link, Time } from "../../kit/Layout";
import { Table } from "../../kit/Table";
import { importFrom } from "./ImportVm";
import type { Upload } from "./uploads";

export const KINDS: Record<string, string> = { iso: "ISO file", disk: "Disk image", ova: "OVA file", proxmox: "Backup of Proxmox" };

const remove = ({ id, name, node }: Upload) => openDialog(
  <ConfirmLoss title={`Delete the upload of ${name}?`} submit="Delete" losses={[`what ${node} has received of the file`]}
    onSubmit={async () => { await call("deleteFileUpload", { id }); }} />);

const stateOf = ({ state }: Upload) => state === "Waiting" ? <Badge tone="quiet">Waits for its import</Badge>
  : state === "Busy" ? <Badge tone="busy">In use</Badge> : <Badge tone="warn">Incomplete</Badge>;

/** The files that are incomplete, or wait for their import. Without any, there is no card. */
export function WaitingUploads({ onContinue }: { onContinue: () => void }) {
  const rows = useQuery("listFileUploads", may("listFileUploads") ? {} : null).value?.uploads ?? [];
  return rows.length === 0 ? null : (
    <Card id="uploads" title="Uploads" icon={UploadIcon}>
      <Table label="Uploads" rows={rows} keyOf={upload => upload.id} empty={null}
        columns={[
          { title: "File", value: upload => upload.name },
          { title: "Kind", value: upload => KINDS[upload.kind] },
          { title: "State", cell: stateOf },
          { title: "Size", kind: "number", cell: one => one.state === "Incomplete" ? sizeOf(one.receivedBytes, one.sizeBytes) : size(one.sizeBytes) },
          { title: "Node", cell: upload => <Link page="nodes" name={upload.node} /> },
          { title: "Expires", cell: upload => <Time of={upload.expiresAt} /> },
        ]}
        actions={upload => upload.state !== "Busy" && <>
          {upload.state === "Waiting" ? <Button needs="importVm" label={`Import ${upload.name}`} onClick={() => importFrom(upload)}>Import</Button>
            : <Button needs="createFileUpload" label={`Continue ${upload.name}`} onClick={onContinue}>Continue</Button>}
          <Button needs="deleteFileUpload" kind="danger" label={`Delete the upload of ${upload.name}`} onClick={() => remove(upload)}>Delete</Button>
        </>} />
    </Card>
  );
}
