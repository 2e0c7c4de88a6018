using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The steps between a cluster without the mesh and one with it. The names are stored.</summary>
internal enum MeshMode
{
    Off,

    /// <summary>The nodes set the mesh up and test it, but still use the addresses of their hosts.</summary>
    Preparing,

    /// <summary>The nodes change to their addresses in the mesh.</summary>
    Entering,
    On,

    /// <summary>The nodes test the addresses of their hosts, but still use the mesh.</summary>
    Testing,

    /// <summary>The nodes change to the addresses of their hosts.</summary>
    Leaving,

    /// <summary><see cref="Entering"/> has failed. The mesh stays up for a lost node, which will return with its address in it.</summary>
    Undoing,

    /// <summary>The nodes add addresses of another range and test them, but still use the present ones.</summary>
    TestingRange,

    /// <summary>The nodes change to the tested range. This is never undone, because probes also find a node that has missed it.</summary>
    ChangingRange,
}

/// <summary>The setting that says whether the nodes reach each other through the mesh.</summary>
/// <param name="Step">The counter in the stamp of the setting.</param>
/// <param name="Failure">Why the last change was undone. Null if it was not.</param>
internal sealed record MeshSetting(MeshMode Mode, ulong Step = 0, string? Failure = null)
{
    private const string Fixed = "fixed", Automatic = "auto";

    /// <summary>The range of the addresses that the nodes advertise in the mesh.</summary>
    public IPNetwork Range { get; init; } = MeshAddresses.DefaultRange;

    /// <summary>While the range changes: first the next one, and then the former one. Otherwise null.</summary>
    public IPNetwork? OtherRange { get; init; }

    /// <summary>True if a user has set the range, so that the cluster takes no other one by itself.</summary>
    public bool IsRangeFixed { get; init; }

    /// <summary>The ranges in which the device of each node has addresses.</summary>
    public IPNetwork[] RangesInUse => (Mode, OtherRange) switch
    {
        (MeshMode.Off, _) => [],
        (_, null) => [Range],
        _ => [Range, OtherRange.Value],
    };

    public bool IsOn => Mode is MeshMode.On or MeshMode.TestingRange or MeshMode.ChangingRange;

    public bool IsAdvertised => IsOn || Mode is MeshMode.Entering or MeshMode.Testing;

    /// <summary>True while each node must report whether it reaches the others at their next addresses.</summary>
    public bool NeedsTests => Mode is MeshMode.Preparing or MeshMode.Testing or MeshMode.TestingRange;

    /// <summary>The range of those next addresses. Null if they are the addresses of the hosts.</summary>
    public IPNetwork? TestedRange => Mode == MeshMode.Preparing ? Range : OtherRange;

    public bool IsChanging => Mode is not (MeshMode.Off or MeshMode.On);

    /// <summary>The value is empty for a cluster without the mesh, so that the setting does not count as a use of the cluster.</summary>
    public string Value =>
        this is { Mode: MeshMode.Off, Failure: null, RangeFields: "" } ? "" : $"{Mode}{RangeFields} {Failure}".TrimEnd();

    /// <summary>Empty for the default, which is all that version 0.4.0 can read.</summary>
    private string RangeFields => Range == MeshAddresses.DefaultRange && OtherRange is null && !IsRangeFixed
        ? ""
        : $",{Range},{(IsRangeFixed ? Fixed : Automatic)},{OtherRange}";

    /// <summary>Only a range that a user has set outlasts the mesh.</summary>
    public MeshSetting WhenOff() => this with { Mode = MeshMode.Off, Range = IsRangeFixed ? Range : MeshAddresses.DefaultRange };

    /// <summary>The name contains the cluster, because a node takes its own facts along when it joins another one.</summary>
    public static string NameFor(UInt128 cluster) => $"mesh/{cluster:x32}";

    /// <summary>A setting that this node does not know yet counts as off.</summary>
    public static MeshSetting Of(CatalogSnapshot now) => Of(now.View, now.ClusterId ?? 0) ?? new MeshSetting(MeshMode.Off);

    /// <summary>Returns null if this node knows no such setting.</summary>
    public static MeshSetting? Of(CatalogView view, UInt128 cluster)
    {
        SettingFact? fact = view.Settings.GetValueOrDefault(NameFor(cluster));
        if (fact is null)
        {
            return null;
        }

        string[] words = fact.Value.Split(' ', 2);
        string[] fields = words[0].Split(',');
        MeshMode mode = Enum.GetValues<MeshMode>().FirstOrDefault(known => known.ToString() == fields[0]);
        return new MeshSetting(mode, fact.Stamp.Counter, words.ElementAtOrDefault(1))
        {
            Range = RangeIn(fields.ElementAtOrDefault(1)) ?? MeshAddresses.DefaultRange,
            IsRangeFixed = fields.ElementAtOrDefault(2) == Fixed,
            OtherRange = RangeIn(fields.ElementAtOrDefault(3)),
        };
    }

    private static IPNetwork? RangeIn(string? field) =>
        IPNetwork.TryParse(field, out IPNetwork range) && MeshRanges.FaultOf(range) is null ? range : null;
}
