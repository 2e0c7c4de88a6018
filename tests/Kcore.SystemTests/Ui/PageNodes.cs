using Kcore.SystemTests.Vms;

namespace Kcore.SystemTests.Ui;

/// <summary>A second cluster with VMs, so that the tests of the web page run in parallel to those of the commands.</summary>
[CollectionDefinition(Name)]
public sealed class PageNodes : ICollectionFixture<VmNodes>
{
    public const string Name = "page nodes";
}
