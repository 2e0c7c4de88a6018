using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>What a node runs and uses. A member is null if it is not known.</summary>
internal sealed record NodeLoad(IReadOnlyList<VmSummary>? Vms, NodeUsage? Usage, IReadOnlyList<StorageInfo>? Storages);

internal static class NodeText
{
    private const string NotKnown = "not known";

    public static void WriteList(TextWriter output, ImmutableArray<NodeSummary> nodes, bool wide)
    {
        ImmutableArray<Column> columns =
            [new("ID"), new("HOSTNAME"), new("ADDRESS"), new("STATUS"), new("ROLE"), new("NETWORKS", Right: true)];
        // Show the feature levels only if they differ, which is the case while nodes are being upgraded.
        bool levels = nodes.Select(n => n.FeatureLevel).Distinct().Count() > 1;
        ImmutableArray<Column> level = levels ? [new("LEVEL", Right: true)] : [];
        bool hasMesh = wide && nodes.Any(n => n.MeshPath is not null);
        ImmutableArray<Column> path = hasMesh ? [.. MeshPathText.Columns] : [];
        Table.Write(
            output,
            wide ? [.. columns, new("VXLAN"), new("VERSION"), .. level, new("SITE"), .. path] : columns,
            nodes.Select(n => Row(output, n, wide, levels).AddRange(hasMesh ? MeshPathText.Cells(n.MeshPath) : [])));
    }

    /// <param name="load">Null for the released layout, on which scripts rely.</param>
    public static void WriteDetail(TextWriter output, NodeDetail node, NodeLoad? load)
    {
        NodeSummary summary = node.Summary;
        string reason = node.AddressReason is null ? "" : $" ({node.AddressReason})";
        Labels labels = new Labels().Add("Name", summary.Name);
        if (load is not null)
        {
            AddLoad(labels.Add("Status", StatusOf(output, summary)), load);
        }

        labels
            .Add("ID", summary.Id)
            .Add("Address", summary.HostAddress is null ? summary.Address + reason : $"{summary.Address} (in the mesh)");
        if (summary.HostAddress is not null)
        {
            labels.Add("Host address", summary.HostAddress + reason);
        }

        if (node.Candidates is not null)
        {
            labels.Add("Candidates", string.Join(", ", node.Candidates.Value.OrEmpty()));
        }

        if (summary.MeshPath is not null)
        {
            labels.Add("Mesh path", MeshPathText.Line(summary.MeshPath));
        }

        if (load is null)
        {
            labels.Add("Status", StatusOf(output, summary));
        }

        labels
            .Add("Host", HostText(node.Host))
            .Add("Path", PathText(node.Path))
            .Add("Role", RoleOf(summary))
            .Add("Version", summary.Version)
            .Add("VXLAN", summary.VxlanDisabled ? "disabled" : "enabled")
            .Add("Underlay", node.UnderlayInterface is null ? "-" : $"{node.UnderlayInterface}, MTU {node.UnderlayMtu}")
            .Add("Gossip port", node.GossipPort == 0 ? "-" : $"{node.GossipPort}")
            .Add("Raft port", node.RaftPort == 0 ? "-" : $"{node.RaftPort}");
        if (summary.Site is { } site)
        {
            labels.Add("Site", site);
        }

        if (node.PublicInterfaces is { } nics)
        {
            labels.Add("Public NICs", string.Join(", ", nics.OrEmpty()));
        }

        if (summary.Links is { } links)
        {
            labels.Add("Links", "in the order of preference").Indent(links.OrEmpty().Select(LinkText));
        }

        if (node.WireguardKey is { } key)
        {
            // In the mesh, readers would take "Mesh address" for the advertised one.
            string tunnel = node.MeshAddress ?? "none yet";
            bool isInMesh = node.Candidates is not null;
            string label = isInMesh ? "Tunnel address" : "Mesh address";
            string use = isInMesh ? " (only for encrypted networks)" : "";
            labels.Add("WireGuard key", key)
                .Add(label, tunnel + use)
                .Add("Last handshake", node.LastHandshake is { } at ? at.ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture) : "-");
        }

        if (output is not TerminalWriter { IsWide: false })
        {
            labels.Add("Epoch", $"{node.Epoch}").Add("Incarnation", $"{node.Incarnation}");
        }

        labels
            .Add("Networks", $"{node.Networks.OrEmpty().Length}")
            .Indent(node.Networks.OrEmpty().Select(n => $"{n?.Network} {n?.State}{(n?.Reason is null ? "" : $": {n.Reason}")}"));
        ImmutableArray<string> warnings = node.Warnings.OrEmpty();
        labels.Add("Warnings", warnings.IsEmpty ? "(none)" : $"{warnings.Length}").Indent(warnings).Write(output);
        NextLine.Write(output, node.Next);
    }

    private static void AddLoad(Labels labels, NodeLoad load)
    {
        VmCount[]? counts = load.Vms?.CountBy(vm => vm.State).Select(state => new VmCount(state.Key, state.Value)).ToArray();
        labels.Add("VMs", counts is null ? NotKnown : VmText.Counts(counts));
        foreach (IGrouping<string, VmSummary> vms in load.Vms?.GroupBy(vm => vm.State) ?? [])
        {
            labels.Indent($"{vms.Key}: {string.Join(", ", vms.Select(vm => vm.Name))}");
        }

        labels
            .Add("Memory", load.Usage is null ? NotKnown : MemoryText(load.Usage))
            .Add("Disks", load.Storages is null ? NotKnown : Plural.Of(load.Storages.Count, "storage"))
            .Indent(load.Storages?.Select(SpaceText) ?? [])
            .Add("CPUs", load.Usage is null ? NotKnown : CpuText(load.Usage));
    }

    private static string MemoryText(NodeUsage usage)
    {
        string given = usage.VmMemoryBytes > 0 ? $", {ByteSize.Text(usage.VmMemoryBytes.Value)} given to VMs" : "";
        return $"{ByteSize.Text(usage.UsedMemoryBytes, usage.MemoryBytes)} used{given}";
    }

    private static string CpuText(NodeUsage usage) => $"{usage.Processors}, {UsageText.Percent(usage.Cpu, usage.Processors)} busy";

    private static string SpaceText(StorageInfo storage) => storage.Space is null
        ? $"{storage.Name}: cannot be read: {storage.Reason}"
        : $"{storage.Name}: {ByteSize.Text(storage.Space.FreeBytes, storage.Space.SizeBytes)} free";

    private static string LinkText(NodeLink? link) =>
        $"{link?.Link}: {link?.State}, {link?.Address} on {link?.Device}{(link?.Problem is { } problem ? $"; {problem}" : "")}";

    private static string StatusOf(TextWriter output, NodeSummary node)
    {
        string status = node.RebootingUntil is null ? node.Status ?? "" : "rebooting";
        string maintenance = output is TerminalWriter ? "maintenance" : "drained";
        return node.Drained ? $"{status},{maintenance}" : status;
    }

    private static string RoleOf(NodeSummary node) => node.Witness == true ? $"{node.Role},witness" : node.Role ?? "";

    private static string HostText(string? host) => host switch
    {
        "answers" => "answers ICMP echo",
        "silent" => "silent: does not answer ICMP echo",
        "mute" => "never answered ICMP echo",
        _ => host ?? "-",
    };

    private static string PathText(NodePath? path) => path?.State switch
    {
        "works" => $"UDP 4789 passes, with packets of {path.Bytes} bytes",
        "too-small" => $"UDP 4789 passes, with packets of at most {path.Passes} of {path.Bytes} bytes",
        "broken" => "UDP 4789 does not pass",
        _ => path?.State ?? "-",
    };

    private static ImmutableArray<string> Row(TextWriter output, NodeSummary n, bool wide, bool levels)
    {
        // The first eight digits are enough to distinguish nodes. The wide format shows the complete id for copying.
        string id = n.Id ?? "";
        ImmutableArray<string> row =
            [wide || id.Length <= 8 ? id : id[..8], n.Name ?? "", n.Address ?? "", StatusOf(output, n), RoleOf(n), $"{n.Networks}"];
        ImmutableArray<string> level = levels ? [$"{n.FeatureLevel}"] : [];
        return wide ? [.. row, n.VxlanDisabled ? "disabled" : "enabled", n.Version ?? "", .. level, n.Site ?? "-"] : row;
    }
}
