using System.Buffers.Binary;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Microsoft.Win32.SafeHandles;

namespace Kcore.SystemTests.Drills.Generated;

/// <summary>
/// A VM with the guest <see cref="BootSector.WritesRecords"/>. Each record has random bytes, so a guest that continues an older disk
/// cannot write a lost record again.
/// </summary>
internal sealed class RecordingVm(TestVm created)
{
    private const int Sector = 512, Page = 4096, Pages = 4096, RecordBytes = 6;

    private readonly List<string> _names = [created.Name];

    /// <summary>The record that must survive.</summary>
    private byte[] _record = [];

    public string Name => _names[^1];

    /// <summary>The node that had the VM before the mishaps.</summary>
    public LanNode Home => created.Node;

    public string DiskOn(LanNode node) => ProtectedCluster.DiskOf(node, Name);

    public async Task RenameAsync(Drill drill, string name)
    {
        await drill.TypeAsync(Home, $"kctl stop vm {Name}", $"kctl rename vm {Name} {name}", $"kctl start vm {name}");
        _names.Add(name);
    }

    /// <summary>Waits for a new flushed record, which the VM must have from then on.</summary>
    public async Task ExpectPresentDataAsync(LanNode node) => _record = Read(node, OffsetOf(await FlushesAsync(node)));

    /// <summary>Waits until the guest has flushed another record. It writes the number to sector 1 afterwards.</summary>
    /// <returns>The number of this record.</returns>
    public async Task<int> FlushesAsync(LanNode node)
    {
        int wanted = Last() + 1;
        await ProtectedCluster.UntilAsync($"VM {Name} writes on {node.Name}", () => Last() >= wanted);
        return wanted;

        int Last() => BinaryPrimitives.ReadUInt16LittleEndian(Read(node, Sector));
    }

    /// <summary>Returns the node of each hypervisor of the VM in the LAN, also under an earlier name.</summary>
    public async Task<List<LanNode>> HostsAsync(Drill drill)
    {
        List<LanNode> hosts = [];
        foreach ((LanNode node, string name) in drill.Survivors.SelectMany(node => _names.Select(name => (node, name))))
        {
            hosts.AddRange((await node.HypervisorsAsync(name)).Select(_ => node));
        }

        return hosts;
    }

    /// <summary>Asserts that the VM runs exactly once, with its name, its address and the expected data.</summary>
    public async Task CheckAsync(Drill drill, LanNode asked)
    {
        List<LanNode> hosts = [];
        await Until.SeenAsync($"VM {Name} runs once, at {created.Address}", async () =>
        {
            hosts = await HostsAsync(drill);
            VmSummary[] listed = [.. (await asked.VmsAsync()).Where(vm => _names.Contains(vm.Name))];
            bool runsOnce = (hosts, listed) is ([var host], [{ State: "Running" } one])
                && (one.Name, one.Node, one.Address) == (Name, host.Name, created.Address);
            return runsOnce ? null : $"hypervisors on [{string.Join(", ", hosts.Select(h => h.Name))}]; "
                + string.Join("; ", listed.Select(vm => $"{vm.Name} is {vm.State} on {vm.Node} at {vm.Address} ({vm.Reason})"));
        });

        await FlushesAsync(hosts[0]);
        int number = BinaryPrimitives.ReadUInt16LittleEndian(_record);
        Assert.True(_record.SequenceEqual(Read(hosts[0], OffsetOf(number))), $"VM {Name} lacks record {number}, which had survived");
    }

    private static long OffsetOf(int number) => (1 + (number % Pages)) * Page;

    private byte[] Read(LanNode node, long offset)
    {
        byte[] record = new byte[RecordBytes];
        using SafeFileHandle disk = File.OpenHandle(DiskOn(node), share: FileShare.ReadWrite);
        RandomAccess.Read(disk, record, offset);
        return record;
    }
}
