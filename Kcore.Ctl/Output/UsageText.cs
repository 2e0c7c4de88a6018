using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class UsageText
{
    private static readonly ImmutableArray<Column> _guestColumns =
    [
        new("NAME"), new("NODE"), new("CPU", Right: true), new("MEMORY", Right: true), new("RECEIVED", Right: true),
        new("SENT", Right: true), new("DROPPED", Right: true),
    ];

    private static readonly ImmutableArray<Column> _loadColumns =
        [new("READ", Right: true), new("WRITTEN", Right: true), new("REQUESTS", Right: true), new("LATENCY", Right: true)];

    private static readonly ImmutableArray<Column> _nodeColumns =
    [
        new("NODE"), new("CPU", Right: true), new("CORES", Right: true), new("MEMORY", Right: true), new("FREE", Right: true), new("VM-MEMORY", Right: true),
        new("DISK", Right: true), new("GUESTS", Right: true),
    ];

    /// <summary>Writes the guests, beginning with the one that uses the processors most.</summary>
    public static void WriteGuests(TextWriter output, UsageReport report)
    {
        (string Node, GuestUsage Guest)[] guests = [.. report.Nodes.OrEmpty().SelectMany(n => n.Guests.OrEmpty().Select(g => (n.Node, g)))];
        if (guests.Length == 0)
        {
            output.WriteLine("There are no guests. Create a VM: kctl create vm NAME --image debian-13");
            return;
        }

        Table.Write(output, _guestColumns, guests
            .OrderByDescending(g => g.Guest.Cpu ?? -1)
            .ThenByDescending(g => g.Guest.Received + g.Guest.Sent)
            .ThenBy(g => g.Guest.Name, StringComparer.Ordinal)
            .Select(g => ImmutableArray.Create(
                g.Guest.Name, g.Node, g.Guest.Cpu is { } cpu ? Percent(cpu, g.Guest.Processors ?? 1) : "", g.Guest.MemoryBytes is { } memory ? ByteSize.Text(memory) : "", Rate(g.Guest.Received), Rate(g.Guest.Sent), Count(g.Guest.Dropped))));
    }

    public static void WriteNodes(TextWriter output, UsageReport report) => Table.Write(output, _nodeColumns, report.Nodes.OrEmpty().Select(n => ImmutableArray.Create(
        n.Node, Percent(n.Cpu, n.Processors), $"{n.Processors}", Gibibytes(n.MemoryBytes), Gibibytes(n.MemoryBytes - n.UsedMemoryBytes),
        n.VmMemoryBytes is { } given ? Gibibytes(given) : "", ByteSize.Text(n.UsedDiskBytes, n.DiskBytes), $"{n.Guests.OrEmpty().Length}")));

    /// <summary>Writes what the VMs wait for, beginning with the one that waits most for its disks.</summary>
    public static void WriteDisks(TextWriter output, UsageReport report) => Table.Write(
        output,
        [new("NAME"), new("NODE"), .. _loadColumns, new("CPU-WAIT", Right: true)],
        from node in report.Nodes.OrEmpty()
        from guest in node.Guests.OrEmpty()
        where guest.Disk is not null
        orderby guest.Disk!.Queue descending, guest.Name
        let wait = guest.CpuWait is null ? "" : Percent(guest.CpuWait.Value, guest.Processors ?? 1)
        select (ImmutableArray<string>)[guest.Name, node.Node, .. CellsOf(guest.Disk!), wait]);

    public static void WriteStorages(TextWriter output, UsageReport report) => Table.Write(
        output,
        [new("NODE"), new("STORAGE"), .. _loadColumns],
        from node in report.Nodes.OrEmpty()
        from storage in node.Storages ?? []
        select (ImmutableArray<string>)[node.Node, storage.Name, .. CellsOf(storage.Load)]);

    private static string[] CellsOf(DiskLoad load) =>
    [
        Rate(load.Read), Rate(load.Written), Count(load.Operations),
        (load.LatencySeconds * 1000)?.ToString("0.0' ms'", CultureInfo.InvariantCulture) ?? "",
    ];

    /// <summary>One unit for all nodes, so that the rows can be compared.</summary>
    private static string Gibibytes(long bytes) => ((double)bytes / ByteSize.GiB).ToString("0.0", CultureInfo.InvariantCulture) + " GiB";

    /// <summary>If all processors of a node or a guest are busy, this is 100%, as on the web page.</summary>
    public static string Percent(double busy, int processors) =>
        (busy * 100 / processors).ToString("0", CultureInfo.InvariantCulture) + "%";

    private static string Rate(double bytes) => ByteSize.Text((long)bytes) + "/s";

    private static string Count(double packets) => packets is > 0 and < 1 ? "<1/s" : packets.ToString("0", CultureInfo.InvariantCulture) + "/s";
}
