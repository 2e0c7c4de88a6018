// The dialog that shows the files of a guest in a backup, and downloads them.

import { Download } from "lucide-preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Refusal, get, send } from "../../api/client";
import type { Answer } from "../../api/query";
import type { Problem, Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Failure, Warning } from "../../kit/Failure";
import { Select } from "../../kit/Form";
import { command, count, moment, size } from "../../kit/format";
import { Empty, Time } from "../../kit/Layout";
import { notifyError } from "../../kit/notices";
import { Table } from "../../kit/Table";

interface Props { schedule: string; vm: string; backup: Schema<"SingleBackup"> }
interface Place { name: string; vm: string; backup: string; path: string; filesystem: string | undefined }

/** The node may have to wake a share, and to prepare libguestfs without KVM. */
const OPENING_TIMEOUT = 600_000;

const below = (path: string, name: string) => `${path === "/" ? "" : path}/${name}`;

const above = (path: string) => path.slice(0, path.lastIndexOf("/")) || "/";

/** More than the mark at the end of a download and a problem need. */
const END_BYTES = 65_536;

/** A proxy, such as that of `kctl ui`, can end a broken answer like a complete one. So the node repeats a mark that no guest knows. */
async function contentOf(place: Place, file: Schema<"GuestFile">) {
  const end = crypto.randomUUID(), response = await send("getBackupFile", { ...place, path: below(place.path, file.name), end });
  const answer = await response.blob().catch(() => new Blob()), [, verdict] = (await answer.slice(-END_BYTES).text()).split(end);
  if (verdict === "") return answer.slice(0, -end.length);
  const cause = verdict === undefined ? { message: "the download has broken off" } : JSON.parse(verdict) as Problem;
  throw new Refusal({ ...cause, message: `${file.name} was not saved: ${cause.message}` });
}

/** The request needs a token in a header, so a link cannot make it. */
async function download(place: Place, file: Schema<"GuestFile">) {
  const content = await contentOf(place, file);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(content);
  link.download = file.kind === "directory" ? `${file.name}.tar` : file.name;
  link.click();
  URL.revokeObjectURL(link.href);
}

interface DownloadProps { place: Place; file: Schema<"GuestFile">; onFailure: (error: Error | undefined) => void }

function DownloadButton({ place, file, onFailure }: DownloadProps) {
  const [isBusy, setBusy] = useState(false);
  function start() {
    setBusy(true);
    onFailure(undefined);
    void download(place, file).catch(onFailure).finally(() => setBusy(false));
  }

  return (
    <Button icon={Download} label={`${isBusy ? "Downloading" : "Download"} ${file.name}`} disabled={isBusy} onClick={start}>
      {isBusy ? "Downloading…" : "Download"}
    </Button>
  );
}

/** A backup never changes, and each request keeps it from being pruned. So this asks once. */
function useFiles({ name, vm, backup, path, filesystem }: Place) {
  const [answer, setAnswer] = useState<Answer<Schema<"GuestFileList">>>({});
  useEffect(() => {
    let isWanted = true;
    setAnswer({});
    get("listBackupFiles", { name, vm, backup, path, filesystem }, OPENING_TIMEOUT)
      .then(value => isWanted && setAnswer({ value }), (error: Error) => isWanted && setAnswer({ error }));
    return () => { isWanted = false; };
  }, [name, vm, backup, path, filesystem]);
  return answer;
}

function Files({ schedule, vm, backup }: Props) {
  const [path, setPath] = useState("/"), [filesystem, setFilesystem] = useState("");
  const place = { name: schedule, vm, backup: backup.name, path, filesystem: filesystem || undefined }, { value, error } = useFiles(place);
  const options = value?.fileSystems.map(({ device, type }) => ({ value: device, label: `${device} (${type})` })) ?? [];
  const [failure, setFailure] = useState<Error>(), alert = useRef<HTMLDivElement>(null);
  useEffect(() => { if (failure) alert.current?.scrollIntoView({ block: "nearest" }); }, [failure]);
  useEffect(() => setFailure(undefined), [path, filesystem]);

  // A download goes on after the dialog was closed.
  const fail = (cause: Error | undefined) => alert.current?.isConnected ? setFailure(cause) : notifyError(cause);
  const chosen = filesystem ? ["--filesystem", filesystem] : [];
  return (
    <Dialog title={`Files of ${vm}, ${moment(backup.time)}`} isWide outcome="A directory is downloaded as a tar archive."
      command={command("kctl", "backup", "files", vm, path, "--schedule", schedule, "--backup", backup.name, ...chosen)}>
      {options.length > 1 && (
        <Select label="File system" name="filesystem" value={filesystem} onChange={device => { setFilesystem(device); setPath("/"); }}
          options={[{ value: "", label: "As the guest mounts them" }, ...options]} />
      )}
      <div class="backup-line">
        <code>{path}</code>
        <Button disabled={path === "/" && !filesystem} onClick={() => path === "/" ? setFilesystem("") : setPath(above(path))}>Up</Button>
      </div>
      {error && <Failure error={error} />}
      <div ref={alert} hidden={!failure}>{failure && <Failure error={failure} />}</div>
      {!value && !error && <p role="status">Reading the backup. The first directory can take a minute.</p>}
      {value && (
        <Table label="Files" rows={value.files} keyOf={file => file.name} empty={<Empty title="The directory is empty" />}
          columns={[
            {
              title: "Name", kind: "text",
              cell: ({ name, kind }) => kind !== "directory" ? name
                : <Button kind="link" label={`Open ${name}`} onClick={() => setPath(below(path, name))}>{name}/</Button>,
            },
            { title: "Size", kind: "number", cell: ({ kind, bytes }) => kind === "file" ? size(bytes) : kind },
            { title: "Changed", cell: ({ changedAt }) => changedAt && <Time of={changedAt} /> },
          ]}
          actions={file => (file.kind === "file" || file.kind === "directory")
            && <DownloadButton place={place} file={file} onFailure={fail} />} />
      )}
      {value?.unmounted?.map(directory => (
        <Warning key={directory.path}>
          A download lacks the files in {directory.path}.
          The guest mounts {directory.source} there, which the backup lacks or cannot mount.
        </Warning>
      ))}
      {value && value.omittedFiles > 0 && (
        <Warning>The list leaves out {count(value.omittedFiles, "file")}. A download of the directory has all.</Warning>
      )}
    </Dialog>
  );
}

export const FilesButton = (props: Props) => (
  <Button needs="listBackupFiles" label={`Browse the files of ${moment(props.backup.time)}`}
    onClick={() => openDialog(<Files {...props} />)}>Files</Button>
);
