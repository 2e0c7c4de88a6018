using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Backups;

/// <summary>A disk of the guest, and what it must contain.</summary>
/// <param name="node">The name of the disk in QEMU.</param>
internal sealed class WrittenDisk(QmpMonitor guest, byte[] content, Random random, string node = QemuCommand.DiskNode)
{
    private readonly SemaphoreSlim _running = new(1);

    public byte[] Content { get; private set; } = content;

    /// <summary>Runs a step between two writes. The monitor of QEMU also writes while the guest is paused, which a guest cannot do.</summary>
    public async Task PausedAsync(Func<Task> step)
    {
        using Turn turn = await Turn.TakeAsync(_running);
        await step();
    }

    public async Task WriteAsync(int count)
    {
        for (int i = 0; i < count; i++)
        {
            const int Sector = 512;
            int length = random.Next(1, random.Next(2, 1000)) * Sector, at = random.Next(0, (Content.Length - length) / Sector) * Sector;
            await WriteAsync(at, length, (byte)random.Next(0, 4));
        }
    }

    /// <summary>Fills a range with a value. QEMU answers no other command until the write is complete.</summary>
    public Task WriteAsync(int at, int length, byte value) => WriteAsync("write", at, length, value);

    /// <summary>Begins a write, during which QEMU answers other commands. <see cref="SettleAsync"/> waits for it.</summary>
    public Task BeginWriteAsync(int at, int length, byte value) => WriteAsync("aio_write", at, length, value);

    /// <summary>Begins a read, during which QEMU answers other commands.</summary>
    public Task BeginReadAsync(int at, int length) => RunAsync(string.Create(CultureInfo.InvariantCulture, $"aio_read -q {at} {length}"));

    public Task SettleAsync() => RunAsync("aio_flush");

    public Task FlushAsync() => RunAsync("flush");

    public async Task GrowAsync(string path, QmpMonitor monitor)
    {
        byte[] longer = new byte[Content.Length + (5 << 20) + 1536];
        Content.CopyTo(longer, 0);
        using (FileStream file = File.OpenWrite(path))
        {
            file.SetLength(longer.Length);
        }

        await monitor.ResizeDiskAsync(VmDisk.Boot, longer.Length, CancellationToken.None);
        Content = longer;
    }

    private Task WriteAsync(string command, int at, int length, byte value) => PausedAsync(async () =>
    {
        await RunAsync(string.Create(CultureInfo.InvariantCulture, $"{command} -q {(value == 0 ? "-z -u" : $"-P {value}")} {at} {length}"));
        Content.AsSpan(at, length).Fill(value);
    });

    private async Task RunAsync(string command)
    {
        var line = new JsonObject { ["command-line"] = $"qemu-io -d /machine/peripheral/{node}/virtio-backend \"{command}\"" };
        Assert.Equal("", (await guest.ExecuteAsync("human-monitor-command", line, CancellationToken.None)).ToString());
    }
}
