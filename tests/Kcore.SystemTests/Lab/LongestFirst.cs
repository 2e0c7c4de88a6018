using Kcore.SystemTests.Cluster;
using Kcore.SystemTests.Consensus;
using Kcore.SystemTests.Containers;
using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Systemd;
using Kcore.SystemTests.Trust;
using Kcore.SystemTests.Ui;
using Kcore.SystemTests.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Lab;

/// <summary>
/// Starts long collections first, because their tests run one after the other. If such a collection came last, it would run alone and leave processors
/// idle. <c>./dev test</c> writes the duration of each class to <c>out/test/Kcore.SystemTests.times</c>.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] _first =
    [
        VmNodes.Name, nameof(DocumentationTests), ThreeNodes.Name, PageNodes.Name, nameof(OrdinaryLifeTests), OverlayNodes.Name, DisturbedNodes.Name,
        nameof(DiskSafetyTests), nameof(AppearanceTests), nameof(WeekTests), nameof(ProtectedVmServiceTests), DepartingNodes.Name, SharedHosts.Name,
        nameof(VmShutdownTests), nameof(HostBridgeTests), nameof(RecoveryTests), nameof(VoterTests), nameof(VmServiceTests), nameof(DockerTests),
        nameof(BookwormPodmanTests), nameof(LanHostTests), nameof(RotationTests), nameof(TrixieTests), nameof(VmMoveTests),
    ];

    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(c => (uint)Place(c)).ThenBy(c => c.DisplayName, StringComparer.Ordinal);

    /// <summary>Returns -1 if the collection is not in the list. The name of a class without a collection of its own is the end of a longer text.</summary>
    private static int Place(ITestCollection collection) => Array.FindIndex(
        _first, n => collection.DisplayName == n || collection.DisplayName.EndsWith("." + n, StringComparison.Ordinal));
}
