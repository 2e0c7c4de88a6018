using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Transfers.Clones;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>Converts <c>--network</c>, <c>--ip</c> and <c>--mac</c> into the NICs of a new VM.</summary>
internal static class NicFlags
{
    /// <param name="source">The original of a clone, as VM or VM/SNAPSHOT. Without a network, the addresses are for its networks.</param>
    /// <returns>Null if none of the flags was given.</returns>
    public static ImmutableArray<VmNicRequest>? Read(Session session, string? source, string[] networks, string[] ips, string[] macs)
    {
        if (networks.Length + ips.Length + macs.Length == 0)
        {
            return null;
        }

        VmNicRequest[] nics = [.. networks.Select(network => new VmNicRequest { Network = network })];
        if (nics.Length == 0)
        {
            nics = source is null ? [new VmNicRequest()] : NicsOf(session, source.Split('/')[0]);
        }

        int count = nics.Length;
        if (ips.Length > count || macs.Length > count)
        {
            string flag = ips.Length > count ? "--ip" : "--mac";
            throw CommandFailure.Invalid(
                $"{flag} is given {Math.Max(ips.Length, macs.Length)} times for {count} network{(count == 1 ? "" : "s")}",
                Remedy.Declare("kctl create vm --help"),
                "the first --ip and the first --mac are for the first --network");
        }

        return [.. nics.Select((nic, i) => nic with { Ip = ips.ElementAtOrDefault(i), MacAddress = macs.ElementAtOrDefault(i) })];
    }

    /// <summary>Leaves out the cards, which only an admin may choose. The daemon takes them from the original.</summary>
    private static VmNicRequest[] NicsOf(Session session, string vm) =>
        [.. (CloneJob.SpecOf(session.Client, vm).Nics ?? []).Select(nic => nic with { Model = null, PciAddress = null })];
}
