using System.Text.Json.Nodes;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Moves;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Moves;

public sealed class MemoryPassesTests : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(1);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-passes-");

    public void Dispose() => _directory.Delete(recursive: true);

    [SkippableFact]
    public async Task A_guest_without_KVM_that_changes_its_memory_faster_than_it_is_sent_arrives_with_every_write()
    {
        string line = $"unix:{_directory.FullName}/memory";
        await using QemuGuest source = await QemuGuest.StartAsync(_directory.CreateSubdirectory("a").FullName, BootSector.ChangesMemory);
        await using QemuGuest target = await QemuGuest.StartAsync(_directory.CreateSubdirectory("b").FullName, BootSector.ChangesMemory, null, "-S", "-incoming", line);
        await using var from = (QmpMonitor)await source.ConnectAsync();
        await using var to = (QmpMonitor)await target.ConnectAsync();
        Skip.If(from.Version.Major > 8, "this QEMU does not miss writes, and would never finish at this speed");
        await Until.SeenAsync(_patience, "the guest changes its memory", async () => Enumerable.SequenceEqual(await PagesAsync(from), await PagesAsync(from)) ? "not yet" : null);

        // Without a limit for its passes, QEMU would now send the changed pages again while the guest runs.
        await from.ExecuteAsync("migrate-set-parameters", new JsonObject { ["max-bandwidth"] = 1_000_000, ["downtime-limit"] = 1 }, default);
        await MemoryPasses.LimitAsync(from, HypervisorKind.QemuTcg, default);
        await from.ExecuteAsync("migrate", new JsonObject { ["uri"] = line }, default);
        using var limit = new CancellationTokenSource(_patience);
        await from.UntilAsync("query-migrate", m => GuestTransfer.HasReached(m, "completed"), limit.Token);
        await to.UntilAsync("query-migrate", m => GuestTransfer.HasReached(m, "completed"), limit.Token);

        Assert.Equal(await PagesAsync(from), await PagesAsync(to));
    }

    [Fact]
    public void Passes_are_not_limited_with_KVM_or_with_a_corrected_QEMU()
    {
        Assert.Null(MemoryPasses.DowntimeLimit(HypervisorKind.QemuKvm, new Version(7, 2, 22)));
        Assert.Null(MemoryPasses.DowntimeLimit(HypervisorKind.QemuTcg, new Version(9, 0, 0)));
        Assert.NotNull(MemoryPasses.DowntimeLimit(HypervisorKind.QemuTcg, new Version(8, 2, 2)));
    }

    /// <summary>Reads the memory that <see cref="BootSector.ChangesMemory"/> changes.</summary>
    private async Task<byte[]> PagesAsync(QmpMonitor guest)
    {
        string file = Path.Combine(_directory.FullName, "pages");
        await guest.ExecuteAsync("pmemsave", new JsonObject { ["val"] = 0x20000, ["size"] = 0x10000, ["filename"] = file }, default);
        return await File.ReadAllBytesAsync(file);
    }
}
