import { CloudUpload } from "lucide-preact";
import { Refusal, call, type Report } from "../../api/client";
import { nodes, vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Checkbox, More, Row, Select, SwitchRow, TextArea, TextField, useEdit, type useForm } from "../../kit/Form";
import { listOf, ownZone, words } from "../../kit/format";
import { attempt, notify } from "../../kit/notices";
import { directoryRemedy, useDirectoryTest } from "./DirectoryTest";
import { DEFAULTS, commandOf, hasLogin, retentionOf, type Spec } from "./schedule";

const CHECKS = [
  { value: "", label: "Read a part of the backups" },
  { value: "read", label: "Read all backups" },
  { value: "boot", label: "Also boot a temporary clone" },
];

/** A schedule has space for a limited number of names, and only one of its nodes works at a time. */
const PRESELECTED_MAX = 16;

function fieldsOf(present: Spec | undefined) {
  const spec: Partial<Spec> = present ?? { ...DEFAULTS, timeZone: ownZone };
  const text = (value: string | number | undefined) => String(value ?? "");
  return {
    name: text(spec.name), to: text(spec.to), at: words(text(spec.at)).join(", "), timeZone: text(spec.timeZone), vms: text(spec.vms?.join(" ")),
    keepDaily: text(spec.keepDaily), keepWeekly: text(spec.keepWeekly), keepMonthly: text(spec.keepMonthly), keepLast: text(spec.keepLast),
    check: text(spec.boot ? "boot" : spec.check ? "read" : ""), limit: text(spec.limit), first: !present,
    offsite: Boolean(spec.copyTo), copyTo: text(spec.copyTo), copyKeepDays: text(spec.copyKeepDays),
    newSecret: !spec.copyTo, password: "", credentials: "", passwordIsKept: false, sharePassword: "",
    nodes: spec.nodes ?? nodes.value.filter(node => !node.witness).slice(0, PRESELECTED_MAX).map(node => node.name),
  };
}

type Fields = ReturnType<typeof fieldsOf>;

type Form = ReturnType<typeof useForm<Fields>>;

/** Without `copySecret`, the daemon keeps the stored one. An empty value or 0 removes a setting. */
function requestOf(values: Fields): Spec {
  const { name, to, offsite } = values;
  return {
    name, to, nodes: values.nodes, at: values.at.split(/\s*,\s*|(?<=\d)\s+(?=\d)/).join(","), timeZone: values.timeZone,
    vms: words(values.vms), keepDaily: Number(values.keepDaily), keepWeekly: Number(values.keepWeekly),
    keepMonthly: Number(values.keepMonthly), keepLast: Number(values.keepLast),
    limit: values.limit, check: values.check !== "", boot: values.check === "boot",
    copyTo: offsite ? values.copyTo : "", copyKeepDays: offsite ? Number(values.copyKeepDays) : 0,
    sharePassword: hasLogin(to) && values.sharePassword || undefined,
    copySecret: offsite && values.newSecret ? `${values.password}\n${values.credentials}` : undefined,
  };
}

function Offsite({ form: { values, field }, isStored, autofocus }: { form: Form; isStored: boolean; autofocus: boolean }) {
  return (
    <>
      <TextField label="Repository" required autofocus={autofocus} placeholder="sftp:backup@far.example:/srv/kcore" {...field("copyTo")}
        hint="A repository of restic, by SFTP, S3 or others. Each node needs the package restic. For SFTP, root must be able to log in by SSH key." />
      {isStored && <Checkbox label="Replace the stored password and credentials" hint="The repository must know the new password." {...field("newSecret")} />}
      {values.newSecret && <>
        <TextField label="Password of the repository" type="password" autocomplete="new-password" required {...field("password")} />
        <TextArea label="Credentials of the server" rows={2} placeholder={"AWS_ACCESS_KEY_ID=…\nAWS_SECRET_ACCESS_KEY=…"} {...field("credentials")}
          hint="One variable of restic on each line. SFTP needs none." />
        <Warning>
          <b>Keep the password and the login outside the cluster.</b> Kcore never shows them again. Without them, nobody can restore the offsite copy after
          the loss of all hosts.
        </Warning>
        <Checkbox label="I have stored the password elsewhere" required {...field("passwordIsKept")} />
      </>}
      <TextField label="Prune offsite backups after" type="number" min={0} unit="days" placeholder="Never" {...field("copyKeepDays")} />
    </>
  );
}

function Further({ form: { values, field }, zone }: { form: Form; zone: string | undefined }) {
  const known = new Set(vms.value.map(vm => vm.name)), unknown = words(values.vms).filter(name => !known.has(name));
  return (
    <More summary="VMs, time zone, checks, limit">
      <TextField label="VMs, separated by spaces" placeholder="All, also later ones" {...field("vms")}
        hint={unknown.length > 0 && `There is no VM with the name ${listOf(unknown)}.`} />
      <Row>
        <TextField label="Time zone" placeholder={zone ?? "That of the node"} suggestions={Intl.supportedValuesOf("timeZone")}
          required={Boolean(zone)} {...field("timeZone")} />
        <TextField label="Also keep the latest" type="number" min={0} unit="backups" {...field("keepLast")} />
      </Row>
      <Row>
        <Select label="After each backup" options={CHECKS} {...field("check")} />
        <TextField label="Limit for the transfer" placeholder="None, or such as 100M" {...field("limit")} />
      </Row>
    </More>
  );
}

function EditSchedule({ present, addsOffsite }: { present: Spec | undefined; addsOffsite: boolean }) {
  const form = useEdit(fieldsOf(present), requestOf, addsOffsite ? { offsite: true } : {}), others = useQuery("listSchedules", {}).value;
  const { values, field, set, changes, isChanged } = form, chosen = values.nodes;
  const request = requestOf(values), { test, results } = useDirectoryTest(values.to, chosen, request.sharePassword);
  const choices = [...new Set([...present?.nodes ?? [], ...nodes.value.map(node => node.name)])];
  const witnesses = new Set(nodes.value.filter(node => node.witness).map(node => node.name));

  async function save(report: Report) {
    const { name, to = "", copyTo, copySecret, sharePassword } = request;
    const send = (dryRun: boolean) =>
      present ? call("setSchedule", { name, dryRun }, changes) : call("createSchedule", { dryRun }, request);
    if (chosen.length === 0) throw new Refusal({ message: "Choose at least one node that has the directory" });

    // A schedule that the daemon refuses must not leave a directory or a repository. A broken share must not prevent other changes.
    await send(true);
    report({ state: "Testing the directory" });
    const doubts = await test(chosen.filter(node => to !== present?.to || sharePassword || !present.nodes?.includes(node)));

    // The first node may create the repository, so the others must wait for it.
    for (const node of copySecret ? chosen : []) {
      report({ state: `Opening the repository on ${node}` });
      await call("testBackupDirectory", {}, { to, node, copyTo, copySecret, sharePassword });
    }

    const { warnings = [] } = await send(false);
    notify(`The schedule ${name} was ${present ? "changed" : "created"}`, [...doubts, ...warnings]);
    if (values.first) await attempt(() => call("runSchedule", { name }, {}));
  }

  return (
    <Dialog title={present ? `Change the schedule ${present.name}` : "Add a backup schedule"} submit={present ? "Save" : "Create schedule"} isWide
      disabled={present && !isChanged}
      dryRun={present && changes.to !== undefined && {
        request: changes, send: () => call("setSchedule", { name: present.name, dryRun: true }, changes),
      }}
      onSubmit={save} remedy={directoryRemedy} command={present ? undefined : commandOf(request)} outcome={`${retentionOf(request)}.`}>
      <Row>
        {!present && (
          <TextField label="Name" required placeholder="Such as nightly" {...field("name")}
            error={others?.some(other => other.name === values.name) && "A schedule with this name exists."} />
        )}
        <TextField label="Times of day" required placeholder="01:00, 13:00" {...field("at")}
          hint={`In the time zone ${values.timeZone || (present?.timeZone ?? "of the node")}.`} />
      </Row>
      <TextField label="Share or directory" required placeholder="nfs://nas/backup" {...field("to")}
        hint="nfs://SERVER/PATH, smb://USER@SERVER/SHARE, or a path on the nodes. Each node tests it first." />
      {hasLogin(values.to) && (
        <TextField label="Password of the share" type="password" autocomplete="new-password" {...field("sharePassword")}
          hint="Kcore never shows it again. Leave it empty if a schedule already has this user and server." />
      )}
      {results}
      <fieldset class="node-choices">
        <legend>Nodes that have the directory</legend>
        <div>
          {choices.map(node => (
            <Checkbox key={node} name="nodes" label={witnesses.has(node) ? `${node} (witness)` : node} value={chosen.includes(node)}
              onChange={isOn => set({ nodes: choices.filter(other => other === node ? isOn : chosen.includes(other)) })} />
          ))}
        </div>
        <small>The first one that is up backs up all VMs. If two share the directory, restores survive the loss of one.</small>
      </fieldset>
      <Row>
        <TextField label="Keep daily backups" type="number" min={0} unit="days" {...field("keepDaily")} />
        <TextField label="Keep weekly backups" type="number" min={0} unit="weeks" {...field("keepWeekly")} />
        <TextField label="Keep monthly backups" type="number" min={0} unit="months" {...field("keepMonthly")} />
      </Row>
      {present && <p>Each run prunes the backups that the retention does not keep, except those from “Back up now”.</p>}
      {!present && <Checkbox label="Make the first backups now" {...field("first")} />}
      <SwitchRow icon={CloudUpload} label="Offsite copy" hint="Copies each backup to a second site, encrypted." {...field("offsite")} />
      {values.offsite && <Offsite form={form} isStored={Boolean(present?.copyTo)} autofocus={addsOffsite} />}
      {!values.offsite && present?.copyTo && <Warning>The cluster forgets the password of {present.copyTo}. The backups there stay.</Warning>}
      <Further form={form} zone={present?.timeZone} />
    </Dialog>
  );
}

/** @param present The schedule to change. Without it, the dialog creates one. */
export const editSchedule = (present?: Spec, addsOffsite = false) => openDialog(<EditSchedule present={present} addsOffsite={addsOffsite} />);
