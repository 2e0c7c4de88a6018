using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class NicText
{
    public static void WriteList(TextWriter output, ImmutableArray<NicInfo> nics, bool wide)
    {
        if (nics.IsEmpty)
        {
            output.WriteLine("There are no NICs. Attach one: kctl attach nic NAME --network NETWORK");
            return;
        }

        ImmutableArray<Column> columns =
            [new("NAME"), new("NETWORK"), new("ADDRESS"), new("MAC"), new("NODE"), new("DEVICE"), new("STATE")];
        ImmutableArray<Column> more =
            [new("BRIDGE"), new("GATEWAY"), new("MTU", Right: true), new("NETNS"), new("IFNAME"), new("ATTACHMENT"), new("DROPPED"), new("REASON")];

        // Most clusters have no IPv6.
        bool hasIpv6 = wide && nics.Any(n => (n.Ipv6Address ?? n.LearntIpv6Address) is not null);
        Table.Write(
            output,
            [.. columns, .. wide ? more : [], .. hasIpv6 ? [new Column("IPV6")] : Array.Empty<Column>()],
            nics.Select(n => hasIpv6 ? [.. Row(n, wide), n.Ipv6Address ?? Learnt(n.LearntIpv6Address) ?? ""] : Row(n, wide)));
    }

    /// <summary>Writes the data of a new NIC that the user needs to configure a guest.</summary>
    public static void WriteAttached(TextWriter output, NicInfo nic)
    {
        output.WriteLine(Printable.Of($"attached NIC '{nic.Name}' to Network '{nic.Network}' on node {nic.Node}"));
        WriteDevice(output, nic);
    }

    /// <summary>Writes what has become of the NIC of a VM.</summary>
    public static void WriteDetached(TextWriter output, NicInfo nic) => output.WriteLine(Printable.Of(
        nic.State == "Detached" ? $"detached VM '{nic.Name}' from Network '{nic.Network}' on node {nic.Node}"
        : $"VM '{nic.Name}' will be detached from Network '{nic.Network}' on node {nic.Node}{(nic.Reason is null ? "" : $": {nic.Reason}")}"));

    public static void WriteReserved(TextWriter output, NicReservation reserved) =>
        output.WriteLine(Printable.Of($"reserved {reserved.Address} with MAC {reserved.Mac} for NIC '{reserved.Name}' of Network '{reserved.Network}'"));

    /// <summary>Writes the result of a move and the data that a hypervisor on the other node needs.</summary>
    public static void WriteMoved(TextWriter output, MovedNic moved)
    {
        NicInfo nic = moved.Nic ?? throw CommandFailure.BadReply("kcored's answer names no NIC");
        string where = moved.Verb switch
        {
            "unchanged" => $"on node {moved.To}",
            "aborted" => $"to node {moved.To}; it stays on node {moved.From}",
            _ => $"from node {moved.From} to node {moved.To}",
        };
        output.WriteLine(Printable.Of($"{moved.Verb} NIC '{nic.Name}' of Network '{nic.Network}' {where}"));
        WriteDevice(output, nic);
    }

    public static void WriteDetail(TextWriter output, NicInfo nic)
    {
        new Labels().Add("Name", nic.Name).Add("Network", nic.Network).Add("Node", nic.Node).Write(output);
        WriteDevice(output, nic);
        if (nic.Dropped.OrEmpty() is { IsEmpty: false })
        {
            output.WriteLine(Printable.Of($"Dropped: {Dropped(nic)}"));
        }
    }

    /// <summary>Marks an address that Kcore has not assigned.</summary>
    public static string? Learnt(string? address) => address is null ? null : $"{address} (learnt)";

    private static void WriteDevice(TextWriter output, NicInfo nic)
    {
        Labels labels = new Labels()
            .Add("Address", nic.Address ?? Learnt(nic.LearntAddress) ?? "-")
            .Add("Gateway", nic.Gateway);
        if ((nic.Ipv6Address ?? Learnt(nic.LearntIpv6Address)) is { } second)
        {
            labels.Add("IPv6 address", second).Add("IPv6 gateway", nic.Ipv6Gateway ?? "-");
        }

        labels.Add("MAC", nic.Mac)
            .Add("MTU", $"{nic.Mtu}")
            .Add("Device", $"{nic.Device} on {nic.Bridge}");
        if (nic.Netns is not null)
        {
            labels.Add("Interface", $"{nic.Ifname} in {nic.Netns}");
        }

        if (nic.Aliases is { IsDefaultOrEmpty: false } aliases)
        {
            labels.Add("Aliases", string.Join(", ", aliases));
        }

        if (nic.Vlans is { } vlans)
        {
            labels.Add("VLANs", vlans);
        }

        if (nic.TapOwner is { } owner)
        {
            labels.Add("Owner", owner);
        }

        if (nic.AllowSpoofing == true)
        {
            labels.Add("Spoofing", "allowed");
        }

        labels.Add("State", nic.Reason is null ? nic.State : $"{nic.State}: {nic.Reason}").Write(output);
    }

    /// <summary>Formats the number of frames that were dropped at the NIC's port, by reason, such as <c>arp 12, mac 3</c>.</summary>
    private static string Dropped(NicInfo nic) =>
        nic.AllowSpoofing == true ? "allowed"
        : nic.Dropped.OrEmpty() is { IsEmpty: false } drops ? string.Join(", ", drops.Where(d => d is not null).Select(d => $"{d.Reason} {d.Packets}"))
        : nic.AllowSpoofing is null ? "" : "-";

    private static ImmutableArray<string> Row(NicInfo n, bool wide)
    {
        string address = n.Address ?? Learnt(n.LearntAddress) ?? "";
        ImmutableArray<string> row = [n.Name ?? "", n.Network ?? "", address, n.Mac ?? "", n.Node ?? "", n.Device ?? "", n.State ?? ""];
        return wide
            ? [.. row, n.Bridge ?? "", n.Gateway ?? "", $"{n.Mtu}", n.Netns ?? "", n.Ifname ?? "", n.AttachmentId ?? "", Dropped(n), n.Reason ?? ""]
            : row;
    }
}
