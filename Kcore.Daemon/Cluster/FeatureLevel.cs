using Kcore.Contracts;

namespace Kcore.Daemon.Cluster;

/// <summary>
/// The features that a version of Kcore understands in data written by other nodes, as one number. Every node announces its level in its <c>Node</c>
/// fact. <see cref="Feature"/> lists what each release has brought. <c>kctl cluster upgrade</c> allows a downgrade only within a level.
/// </summary>
internal static class FeatureLevel
{
    /// <summary>The highest <see cref="KcoreRelease"/>. The build of the package reads this line.</summary>
    public const int Current = 21;

    /// <summary>The level of the last release. Older nodes cannot be in one cluster with this version.</summary>
    public const int Oldest = 20;
}

/// <summary>The software of a node, as the node itself reports it.</summary>
/// <param name="Level">See <see cref="FeatureLevel"/>.</param>
/// <param name="Version">For display only; may be empty.</param>
internal sealed record NodeSoftware(int Level, string Version);
