namespace Kcore.SystemTests.Systemd;

/// <summary>Three booted hosts for all tests that leave them in one cluster, with their guests connected.</summary>
[CollectionDefinition(Name)]
public sealed class SharedHosts : ICollectionFixture<InstalledCluster>
{
    public const string Name = "shared hosts";
}
