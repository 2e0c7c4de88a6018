using Kcore.SystemTests.Cluster;
using Kcore.SystemTests.Consensus;
using Kcore.SystemTests.Containers;
using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Drills;
using Kcore.SystemTests.Drills.Generated;
using Kcore.SystemTests.Seeing;
using Kcore.SystemTests.Sites;
using Kcore.SystemTests.Systemd;
using Kcore.SystemTests.Tofu;
using Kcore.SystemTests.Trust;
using Kcore.SystemTests.Ui;
using Kcore.SystemTests.Vms;
using Xunit.Sdk;
using Xunit.v3;

namespace Kcore.SystemTests.Lab;

/// <summary>
/// Starts long collections first, because their tests run one after the other. If such a collection came last, it would run alone and leave processors
/// idle. <c>./dev test</c> writes the duration of each class to <c>out/test/Kcore.SystemTests.times</c>.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] _first =
    [
        nameof(DocumentationTests), VmNodes.Name, ThreeNodes.Name, nameof(OrdinaryLifeTests), nameof(DiskSafetyTests), nameof(HostBridgeTests),
        nameof(MainDrills), nameof(SixHostsTests), nameof(MeshSwitchTests),
        nameof(BackupDrills), nameof(ProtectedVmServiceTests), nameof(DockerTests), nameof(BookwormPodmanTests), nameof(PageTests), nameof(AppearanceTests),
        nameof(BackupPowerCutTests), nameof(AlertTests), OverlayNodes.Name, SharedHosts.Name, PageNodes.Name, DepartingNodes.Name, DisturbedNodes.Name,
        nameof(HttpsTests), nameof(HostFirewallTests), nameof(PowerCutTests), nameof(FullDiskTests), nameof(VmPageTests),
        nameof(UpgradeRepairTests), nameof(TpmTests), nameof(GuideExampleTests),

        // These are long only in the layer slow.
        nameof(RentedWitnessTests),
        nameof(HostDiesDrills), nameof(TwoHostsDieDrills), nameof(PowerCutDrills), nameof(DisksLostDrills), nameof(LearnerDiesDrills),
        nameof(DriveHangsDrills), nameof(SwitchOutageTests), nameof(ReplacementTests), nameof(ResourceTests),
        nameof(TrixieTwinTests), nameof(BookwormTwinTests),
        nameof(WeekTests), nameof(LanHostTests), nameof(VmServiceTests), nameof(TrixieTests), nameof(VmShutdownTests), nameof(RotationTests),
        nameof(RecoveryTests), nameof(VoterTests),
    ];

    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection =>
        [.. testCollections.OrderBy(c => (uint)Place(c)).ThenBy(c => c.TestCollectionDisplayName, StringComparer.Ordinal)];

    /// <summary>Returns -1 if the collection is not in the list. xUnit puts the name of a class without one into a longer text.</summary>
    private static int Place(ITestCollection collection) => Array.FindIndex(
        _first, n => collection.TestCollectionDisplayName is var name && (name == n || name.Contains($".{n} ", StringComparison.Ordinal)));
}
