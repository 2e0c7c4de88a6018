using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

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
}

/// <summary>The setting that says whether the nodes reach each other through the mesh.</summary>
/// <param name="Step">The counter in the stamp of the setting.</param>
/// <param name="Failure">Why the last change was undone. Null if it was not.</param>
internal sealed record MeshSetting(MeshMode Mode, ulong Step = 0, string? Failure = null)
{
    public bool IsAdvertised => Mode is MeshMode.Entering or MeshMode.On or MeshMode.Testing;

    public bool IsChanging => Mode is not (MeshMode.Off or MeshMode.On);

    /// <summary>The value is empty for a cluster without the mesh, so that the setting does not count as a use of the cluster.</summary>
    public string Value => this is { Mode: MeshMode.Off, Failure: null } ? "" : $"{Mode} {Failure}".TrimEnd();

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
        MeshMode mode = Enum.GetValues<MeshMode>().FirstOrDefault(known => known.ToString() == words[0]);
        return new MeshSetting(mode, fact.Stamp.Counter, words.ElementAtOrDefault(1));
    }
}
