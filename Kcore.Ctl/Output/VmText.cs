using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class VmText
{
    private static readonly ImmutableArray<Column> _columns =
        [new("NAME"), new("CPU", Right: true), new("MEMORY"), new("DISK"), new("STATE"), new("NODE"), new("ADDRESS")];

    /// <summary>The wide table has each of these columns if one of its VMs has a value.</summary>
    private static readonly ImmutableArray<(Column Column, Func<VmSummary, string?> Cell)> _optionalColumns =
    [
        (new("IPV6"), v => Marked(v, v.Ipv6Address)),
        (new("PROTECTED"), v => v.Protected switch { true => "yes", false => "not now", null => null }),
        (new("HA"), v => v.Ha?.State),
        (new("HA-CAUSE"), v => v.Ha?.Cause),
        (new("LABELS"), v => LabelText.Write(v.Labels)),
        (new("DESCRIPTION"), v => v.Description),
    ];

    /// <param name="times">Exact for the wide table.</param>
    public static void WriteList(TextWriter output, ImmutableArray<VmSummary> vms, TimeText times)
    {
        if (vms.IsEmpty)
        {
            output.WriteLine("There are no VMs. Create one: kctl create vm NAME --image debian-13");
            return;
        }

        (Column Column, Func<VmSummary, string?> Cell)[] further = [.. _optionalColumns.Where(c => times.IsExact && vms.Any(v => c.Cell(v) is not null))];
        Table.Write(
            output,
            [
                .. _columns, .. times.IsExact ? (Column[])[new("CREATED"), new("ID"), new("NETWORKS"), new("REASON")] : [new("AGE")],
                .. further.Select(c => c.Column),
            ],
            vms.Select(v => Row(v, times).AddRange(further.Select(c => c.Cell(v) ?? ""))));
    }

    /// <summary>Explains what the row of a VM does not show.</summary>
    public static IEnumerable<string> Remarks(VmSummary vm, bool isWide)
    {
        if (vm.Reason is not null && !isWide)
        {
            yield return $"{vm.Name} is {vm.State}: {vm.Reason}";
        }

        if (vm.UntilRestart is not null)
        {
            yield return $"{vm.Name} has {(vm.Cpu == 1 ? "1 CPU" : $"{vm.Cpu} CPUs")} and {ByteSize.Text(vm.MemoryBytes)} after kctl restart vm {vm.Name}";
        }

        if (vm.NeedsRestart?.Contains("address") == true)
        {
            yield return $"{vm.Name} has another address after kctl restart vm {vm.Name}";
        }
    }

    /// <summary>Returns names in the form that other commands accept. If several VMs have the same name, the node is appended.</summary>
    /// <param name="vms">The VMs to name.</param>
    /// <param name="all">All VMs of the cluster.</param>
    public static IEnumerable<string> Names(ImmutableArray<VmSummary> vms, ImmutableArray<VmSummary> all)
    {
        ILookup<string, VmSummary> byName = all.ToLookup(v => v.Name, StringComparer.Ordinal);
        return vms.Select(v => byName[v.Name].Count() == 1 ? v.Name : $"{v.Name}@{v.Node}");
    }

    /// <summary>Writes the data of a new VM that the user needs to continue.</summary>
    /// <param name="network">Network of the VM's first NIC.</param>
    /// <param name="hasScreen">Whether the user installs a system on the screen of the VM.</param>
    public static void WriteCreated(TextWriter output, VmReceipt receipt, string network, bool hasScreen)
    {
        VmSummary vm = receipt.Vm;
        output.WriteLine(Printable.Of(TextOf(receipt)));
        Labels labels = new Labels("  ")
            .Add("ID", vm.Id)
            .Add("Node", vm.Node)
            .Add("CPU", vm.Cpu == 1 ? "1 core" : $"{vm.Cpu} cores")
            .Add("Mem", ByteSize.Text(vm.MemoryBytes))
            .Add("Address", vm.Address is null ? $"not known ({network})" : $"{vm.Address} ({network})");
        (hasScreen ? labels.Add("VNC", $"kctl console vm {vm.Name} --graphical") : labels).Write(output);
    }

    public static void WriteReceipt(TextWriter output, VmReceipt receipt)
    {
        output.WriteLine(Printable.Of(TextFor(output, receipt with { Fields = [.. receipt.Fields.OrEmpty().Select(FlagNames.Of)] })));
        if (receipt.KeptDisk is { } disk)
        {
            output.WriteLine(Printable.Of($"  Disk: {disk}"));
        }

        foreach (string kept in receipt.KeptDisks ?? [])
        {
            output.WriteLine(Printable.Of($"  Detached disk: {kept}; {Remedy.Run($"kctl delete disk {kept}")}"));
        }

        if (receipt.Snapshots is { } count)
        {
            output.WriteLine($"  Snapshots: {count}, {(receipt.KeptDisk is null ? "deleted, too" : "kept beside the disk")}");
        }

        if (receipt.Snapshot is { } before)
        {
            output.WriteLine(Printable.Of($"  Disk as it was before: snapshot {receipt.Vm.Name}/{before}"));
        }
    }

    /// <summary>Returns a line such as <c>5, 1 failed, 4 running</c>.</summary>
    public static string Counts(IReadOnlyList<VmCount> vms) =>
        string.Join(", ", vms.Select(v => $"{v.Count} {v.State?.ToLowerInvariant()}").Prepend($"{vms.Sum(v => (long)v.Count)}"));

    /// <summary>Returns plain words for a terminal, and otherwise the released text. A move to another storage has fields.</summary>
    public static string TextFor(TextWriter output, VmReceipt receipt) =>
        output is TerminalWriter && receipt.Verb == "moved" && receipt.Fields.OrEmpty().IsEmpty
            ? $"moved VM '{receipt.Vm.Name}' to node {receipt.Vm.Node}"
            : TextOf(receipt);

    public static string TextOf(VmReceipt receipt) =>
        $"{receipt.Verb} VM '{receipt.Vm.Name}' on node {receipt.Vm.Node}{(receipt.Fields.OrEmpty() is { IsEmpty: false } fields ? $" (changed: {string.Join(", ", fields)})" : "")}";

    public static void WriteDetail(TextWriter output, VmDetail vm)
    {
        VmSummary summary = vm.Summary;
        Labels labels = new Labels().Add("Name", summary.Name);
        if (summary.Description is { } description)
        {
            labels.Add("Description", description);
        }

        if (LabelText.Write(summary.Labels) is { } text)
        {
            labels.Add("Labels", text);
        }

        labels
            .Add("ID", summary.Id)
            .Add("Node", summary.Node)
            .Add("State", summary.Reason is null ? summary.State : $"{summary.State}: {summary.Reason}")
            .Add("Desired", vm.DesiredState)
            .Add("CPU", AfterRestart($"{summary.UntilRestart?.Cpu}", $"{summary.Cpu}"))
            .Add("Memory", AfterRestart(summary.UntilRestart is { } now ? ByteSize.Text(now.MemoryBytes) : "", ByteSize.Text(summary.MemoryBytes)))
            .Add("Hypervisor", vm.Hypervisor)
            .Add("Restart", $"{vm.Restart}, {vm.Restarts} so far")
            .Add("Created", Time(vm.CreatedAt))
            .Add("Started", vm.StartedAt is { } started ? Time(started) : "-");
        foreach (VmField row in VmField.All)
        {
            if (row.Label is { } label && vm.Spec is not null && row.TextIn(vm.Spec) is { } value)
            {
                labels.Add(label, value);
            }
        }

        if (vm.CpuType is { } type)
        {
            labels.Add("CPU type", vm.CpuLevel is { } level ? $"{type} with shared features ({level})" : type);
        }

        if (vm.Uuid is { } uuid)
        {
            labels.Add("UUID", uuid);
        }

        if (vm.Progress is { } progress)
        {
            labels.Add("Progress", progress.Text());
        }

        ImmutableArray<VmNicInfo> nics = [.. vm.Nics.OrEmpty().Where(n => n is not null)];
        if (nics is [var first, ..])
        {
            labels.Add("IP", first switch
            {
                { Address: { } address } => $"{address.Split('/')[0]} ({AssignmentOf(first)})",
                _ when summary.Address is { } learnt => $"{learnt} (learnt from the guest)",
                { Assignment: "dhcp", State: "Ready" } => $"from the DHCP server of the LAN, for MAC {first.Mac}",
                _ => "not known yet",
            });
        }

        if (Marked(summary, summary.Ipv6Address) is { } second)
        {
            labels.Add("IPv6", second);
        }

        labels.Add("NICs", $"{nics.Length}").Indent(nics.Select(Line));
        HardwareText.AddNicModels(labels, vm.Spec);
        AddAccess(labels, vm);
        ImmutableArray<VmDiskInfo> disks = [.. vm.Disks.OrEmpty().Where(d => d is not null)];
        labels.Add("Disks", $"{disks.Length}").Indent(disks.SelectMany(Lines));
        if (vm.Devices is { IsDefaultOrEmpty: false } devices)
        {
            labels.Add("Devices", $"{devices.Length}").Indent(devices.Select(DeviceText.Line));
        }

        if (vm.Spec is { Os: { } system } spec)
        {
            labels.Add("System", $"{system}, boots by {HardwareText.Firmware(spec.Firmware)}");
            HardwareText.Add(labels, spec);
            labels.Add("VNC", $"kctl console vm {summary.Name} --graphical");
            labels.Add("ISO files", $"{(spec.Isos ?? []).Length}")
                .Indent((spec.Isos ?? []).Select(i => ShownUrl.Of(i.Image)).OfType<string>());
        }

        if (vm.Copy is { } copy)
        {
            labels.Add("Protected", ProtectionOf(copy));
            if (copy.NextNode is not null)
            {
                string done = copy.Progress is { TotalBytes: { } total } sent ? $" ({ByteSize.Text(sent.DoneBytes, total)})" : "";
                labels.Add("Replica", $"moving to node {copy.NextNode}{done}");
            }
        }

        if (summary.Ha is { } ha)
        {
            labels.Add("HA state", ha.Cause is null ? ha.State : $"{ha.State} (first cause: {ha.Cause})");
        }

        if (vm.Snapshots is { IsDefaultOrEmpty: false } snapshots)
        {
            labels.Add("Snapshots", $"{snapshots.Length}").Indent(snapshots.Select(s => $"{Time(s.CreatedAt)}  {s.Name}"));
        }

        ImmutableArray<string> warnings = vm.Warnings.OrEmpty();
        labels.Add("Warnings", warnings.IsEmpty ? "(none)" : $"{warnings.Length}").Indent(warnings).Write(output);
    }

    /// <summary>Adds who can reach a VM.</summary>
    private static void AddAccess(Labels labels, VmDetail vm)
    {
        if (vm.Groups is { IsDefault: false } groups)
        {
            string count = groups.IsEmpty ? "(none)" : $"{groups.Length}";
            bool isLimited = groups.Concat(vm.InheritedGroups ?? []).Any(g => g.Allow is not null);
            labels.Add("Groups", isLimited ? count : $"{count}, so no rule limits who may connect")
                .Indent(groups.Select(g => $"{g.Name}  {RulesOf(g)}"));
        }

        ImmutableArray<string> inherited = GroupList.Read(vm.Spec?.InheritedGroups);
        if (!inherited.IsEmpty)
        {
            labels.Add("Inherited", $"only the limits of these groups; to lift them: {Remedy.LiftInheritedGroups(vm.Summary.Name)}")
                .Indent(inherited.Select(name => $"{name}  {InheritedRulesOf(vm, name)}"));
        }

        if (vm.Published is { IsDefault: false } ports)
        {
            labels.Add("Forwarded", ports.IsEmpty ? "(none)" : $"{ports.Length}")
                .Indent(ports.SelectMany(p => PortText.Lines($"{p.Network}  {p.Rule}", p.Urls)));
        }
    }

    private static string InheritedRulesOf(VmDetail vm, string name)
    {
        VmGroupInfo? group = vm.InheritedGroups?.FirstOrDefault(g => g.Name == name);
        if (group is null)
        {
            return "does not exist";
        }

        bool isMember = vm.Groups?.Any(g => g.Name == name) == true;
        return isMember ? "applies in any case while the VM is a member" : RulesOf(group);
    }

    private static string RulesOf(VmGroupInfo group) => (group.Allow, group.Outgoing) switch
    {
        (null, null) => "no rules",
        ({ } allow, null) => $"allows {Listed(allow, "nobody")}",
        (null, { } outgoing) => $"may connect to {Listed(outgoing, "nothing")}",
        ({ } allow, { } outgoing) => $"allows {Listed(allow, "nobody")}; may connect to {Listed(outgoing, "nothing")}",
    };

    private static string Listed(ImmutableArray<string> rules, string none) => rules.IsEmpty ? none : string.Join(' ', rules);

    /// <param name="present">Empty if it does not change with the restart.</param>
    private static string AfterRestart(string present, string later) => present.Length == 0 || present == later ? later : $"{present} ({later} after restart)";

    private static string ProtectionOf(VmCopyInfo copy) =>
        copy.IsComplete ? $"yes: node {copy.Node} starts the VM if its node fails"
        : copy.Reason is { } reason ? $"no: {reason}"
        : copy.Progress is { TotalBytes: { } total } progress
            ? $"no: the disk is being replicated to node {copy.Node} ({ByteSize.Text(progress.DoneBytes, total)})"
        : "no: its replica is not complete yet";

    private static string? Marked(VmSummary vm, string? address) => vm.AddressLearnt == true ? NicText.Learnt(address) : address;

    private static string AssignmentOf(VmNicInfo nic) => nic.Assignment == "static" ? "static vxlan assignment" : nic.Assignment ?? "";

    private static string Line(VmNicInfo nic) =>
        $"{nic.Network}  {nic.Address ?? NicText.Learnt(nic.LearntAddress) ?? "-"}  "
        + ((nic.Ipv6Address ?? NicText.Learnt(nic.LearntIpv6Address)) is { } second ? $"{second}  " : "")
        + $"{nic.Mac}  {nic.Device}  "
        + (nic.Name is null ? "" : $"named {nic.Name}  ")
        + (nic.NextAddress is null ? "" : $"{nic.NextAddress} after a restart  ")
        + (nic.Link is null ? "" : $"link {nic.Link}  ")
        + (nic.Vlans is null ? "" : $"VLANs {nic.Vlans}  ")
        + $"{(nic.AllowSpoofing == true ? "spoofing allowed  " : "")}{nic.State}{(nic.Reason is null ? "" : $": {nic.Reason}")}";

    private static IEnumerable<string> Lines(VmDiskInfo disk)
    {
        yield return $"{disk.Path}: {ByteSize.Text(disk.SizeBytes)}, {ByteSize.Text(disk.UsedBytes)} used";
        if (string.IsNullOrEmpty(disk.Image))
        {
            // The disk was created empty. Only data disks have names.
            if (disk.Name is not null)
            {
                string access = disk.ReadOnly == true ? ", read-only" : "";
                yield return $"  disk {disk.Name}{access}{(disk.Reason is null ? "" : $": {disk.Reason}")}";
            }

            yield break;
        }

        yield return $"  image {disk.Image}{(disk.Source == disk.Image || string.IsNullOrEmpty(disk.Source) ? "" : $" from {disk.Source}")}";
        if (!string.IsNullOrEmpty(disk.Sha256))
        {
            yield return $"  SHA-256 {disk.Sha256}";
        }
    }

    private static string Time(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    private static ImmutableArray<string> Row(VmSummary v, TimeText times)
    {
        VmSize size = v.UntilRestart ?? new VmSize(v.Cpu, v.MemoryBytes);
        ImmutableArray<string> row =
        [
            v.Name ?? "", $"{size.Cpu}", ByteSize.Text(size.MemoryBytes), ByteSize.Text(v.DiskBytes), v.State ?? "", v.Node ?? "",
            Marked(v, v.Address) ?? "", times.Of(v.CreatedAt),
        ];
        return times.IsExact ? [.. row, v.Id ?? "", string.Join(',', v.Networks ?? []), v.Reason ?? ""] : row;
    }
}
