using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>
/// Three nodes in one cluster with an overlay, a guest in a namespace, and a VM that tests share. The first node has the firmware of a usual
/// installation; the others lack it and boot their VMs by BIOS, which takes half the time where the processor is emulated.
/// </summary>
public sealed class VmNodes : SharedFixture
{
    public const string Name = "virtual machines";
    public const string Network = "vms";

    /// <summary>The VM of <see cref="WebAsync"/>.</summary>
    public const string Shared = "web";

    /// <summary>Directory of Debian's package ovmf.</summary>
    private const string Firmware = "/usr/share/OVMF";

    private NodeLan? _lan;
    private Guest? _guest;
    private TestVm? _web;

    public NodeLan Lan => _lan ?? throw new InvalidOperationException("ReadyAsync comes first");

    /// <summary>Empty before the first use.</summary>
    public IReadOnlyList<LanNode> Nodes => _lan?.Nodes ?? [];

    public LanNode A => Lan.Nodes[0];

    public LanNode B => Lan.Nodes[1];

    public LanNode C => Lan.Nodes[2];

    /// <summary>A guest on the second node.</summary>
    public Guest Guest => _guest ?? throw new InvalidOperationException("ReadyAsync comes first");

    /// <summary>Path of the tiny guest's disk image.</summary>
    public string Image { get; private set; } = "";

    /// <summary>Path of an image with a boot sector, for tests that need a running VM but no operating system.</summary>
    public string Sector => Path.Combine(Lan.Directory, "sector.raw");

    public static DaemonSettings UsualSettings { get; } = new();

    public static DaemonSettings BiosSettings { get; } = new() { Absent = [Firmware] };

    /// <summary>Must be the first call of every test. Starts the daemons that the previous one has stopped.</summary>
    public async Task ReadyAsync()
    {
        Image = await RequiresVms.TinyAsync();
        await RenewAsync();
        foreach (LanNode node in Nodes.Where(n => !n.IsRunning))
        {
            node.Start(node == A ? UsualSettings : BiosSettings);
        }

        await NodeLan.OneClusterAsync(Nodes, Until.Timeout);
        _guest ??= await (await TestNetwork.CreateAsync(Lan, Nodes, Network, "10.99.0")).AttachAsync(B, "visitor");
    }

    /// <summary>Returns a VM on the first node that has booted. Tests must leave it running.</summary>
    public async Task<TestVm> WebAsync()
    {
        _web ??= await TestVm.CreateAsync(A, Shared, Network, Image);
        await _web.ServesAsync(Guest, VmTimes.Boot);
        return _web;
    }

    public override Task ThrowIfCrashedAsync()
    {
        _lan?.ThrowIfCrashed();
        return Task.CompletedTask;
    }

    public override async ValueTask DisposeAsync()
    {
        await using NodeLan? ended = _lan;
        (_lan, _guest, _web) = (null, null, null);
    }

    protected override async Task CreateAsync()
    {
        _lan = await NodeLan.CreateAsync(3);
        BootSector.WriteImage(Sector);
    }
}

[CollectionDefinition(VmNodes.Name)]
public sealed class VmNodesDefinition : ICollectionFixture<VmNodes>;

/// <summary>Time limits that a busy machine without KVM can meet.</summary>
internal static class VmTimes
{
    /// <summary>A boot takes 9 s on an idle machine.</summary>
    public static readonly TimeSpan Boot = TimeSpan.FromMinutes(3);
}
