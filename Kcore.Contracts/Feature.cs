using static Kcore.Contracts.KcoreRelease;

namespace Kcore.Contracts;

/// <summary>The last release and this version. Each value is the feature level that its nodes announce.</summary>
public enum KcoreRelease
{
    Version040 = 20,
    Unreleased = 21,
}

/// <summary>Something that nodes of the last release lack. Commands of the Raft log have their own levels, which are stored.</summary>
/// <param name="Since">The release that brought the feature.</param>
/// <param name="Lack">Completes the sentence "node a runs version 0.4.0, which …".</param>
public sealed record Feature(KcoreRelease Since, string Lack)
{
    public static readonly Feature InheritedGroups = new(Unreleased, "leaves copies of a VM without the limits of its firewall groups");
    public static readonly Feature ForwardedPortRules = new(Unreleased, "does not apply firewall groups to forwarded ports");
    public static readonly Feature TokensOfUsers = new(Unreleased, "does not limit tokens to the rights of their users");
    public static readonly Feature NextReplicas = new(Unreleased, "takes a replica only after the former one has stopped counting");
    public static readonly Feature AutomaticMesh = new(Unreleased, "does not wait for the mesh before it sends over a public network");
    public static readonly Feature MeshRanges = new(Unreleased, "knows only one range for the mesh");

    public static readonly Feature NodeKeys = new(Unreleased, "has no key pair, so a removal cannot change the cluster key");

    /// <summary>The lowest feature level of a node that has the feature.</summary>
    public int Level => (int)Since;

    /// <summary>Says that a node lacks the feature.</summary>
    public string LackOf(string node, string version) => $"node {node} runs version {version}, which {Lack}";
}
