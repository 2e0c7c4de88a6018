namespace Kcore.SystemTests.Vms;

/// <summary>Nodes for tests whose emulated guest needs all processors. No other test runs at the same time.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class AloneOnVmNodes : ICollectionFixture<VmNodes>
{
    public const string Name = "virtual machines, alone";
}
