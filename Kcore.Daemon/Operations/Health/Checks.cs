using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Operations.Health;

/// <summary>The checks of <c>kctl doctor</c>, in the order of its report. Findings of other checks follow these, by name.</summary>
internal static class Checks
{
    private static readonly ImmutableArray<Check> Known =
    [
        new("cluster", Remedy.ShowStatus),
        new(
            "members", Remedy.ListNodes, "UDP and TCP port 7946 must be open between all nodes in both directions",
            "without multicast, hosts that all have new addresses need the setting join in /etc/kcore/kcored.yaml"),
        new(
            "address", Remedy.Run("ip address"),
            "the setting node.advertise in /etc/kcore/kcored.yaml selects another address after a restart of kcored"),
        new(
            "names",
            Remedy.ListNodes,
            "the setting node.name in /etc/kcore/kcored.yaml gives a node another name after a restart of kcored",
            "kctl node remove accepts the id of a node that is gone"),
        new("versions", Remedy.ListVersions, "these nodes need the newer package"),
        new("quorum", Remedy.ShowVoters),
        new("log", Remedy.ShowVoters, "the log of a newer version can be read only by that version"),
        new("catalog", Remedy.ShowStatus, "kctl status on the other nodes shows what they have"),
        new("networks", Remedy.Run("kctl plan")),
        new("drift", Remedy.Run("kctl plan")),
        new("firewall", null),
        new("paths", null),
        new(
            "fights", Remedy.ShowEvents,
            "other programs must not change the devices kbr-*, kb-*, vxlan1*, tap-* and kv-* and the tables named kcore"),
        new("spoofing", Remedy.ListNicsWide, "a guest that may send such frames needs --allow-spoofing of kctl set vm or kctl attach nic")
            { IsAboutGuests = true },
        new("groups", Remedy.ListGroups) { IsAboutGuests = true },
        new("vms", Remedy.ListVms),
        new("backups", Remedy.ListSchedules),
        new("disk", Remedy.ListImages, "an image that is not needed can be deleted"),
        new("host", null),
    ];

    /// <summary>Returns the result of each check.</summary>
    public static ImmutableArray<DoctorCheck> Of(IEnumerable<Finding> findings)
    {
        ILookup<string, Finding> found = findings.ToLookup(f => f.Check, StringComparer.Ordinal);
        IEnumerable<Check> others = found.Select(f => f.Key).Except(Known.Select(c => c.Name)).Order(StringComparer.Ordinal).Select(name => new Check(name, null));
        return [.. Known.Concat(others).Select(check => Of(check, [.. found[check.Name]]))];
    }

    /// <summary>Returns the command that repairs the problem or shows more about it.</summary>
    public static Remedy? NextOf(Finding finding) => finding.Next ?? Known.FirstOrDefault(c => c.Name == finding.Check)?.Next;

    private static DoctorCheck Of(Check check, ImmutableArray<Finding> findings) => findings.IsEmpty ? new DoctorCheck(check.Name, "ok", []) : new DoctorCheck(
        check.Name,
        !check.IsAboutGuests && findings.Any(f => f.Severity == Severity.Failure) ? "failed" : "warning",
        [.. findings.Select(f => f.TextInCheck).Distinct(StringComparer.Ordinal), .. check.Hints],
        (findings.FirstOrDefault(f => f.Next is not null)?.Next ?? check.Next)?.Command);

    /// <param name="Next">The command for findings that have none.</param>
    /// <param name="Hints">Other remedies and explanations. They follow the findings.</param>
    private sealed record Check(string Name, Remedy? Next, params ImmutableArray<string> Hints)
    {
        /// <summary>The findings are mistakes of guests, so they do not make <c>kctl doctor</c> fail.</summary>
        public bool IsAboutGuests { get; init; }
    }
}
