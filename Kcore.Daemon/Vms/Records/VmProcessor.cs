namespace Kcore.Daemon.Vms.Records;

/// <summary>The processor that a guest with KVM sees. The names of the properties are stored, so they must not change.</summary>
/// <param name="Model">A name of QEMU, or <see cref="OfHost"/>.</param>
/// <param name="IsRequested">Whether a user has named the model. Otherwise a node that cannot run it chooses another one.</param>
internal sealed record VmProcessor(string Model, bool IsRequested)
{
    /// <summary>Nodes below this <see cref="Cluster.FeatureLevel"/> would drop the model from the record.</summary>
    public const int Level = 13;

    public const string OfHost = "host";

    /// <summary>The word that asks for the best model of all nodes.</summary>
    public const string Common = "common";
}
