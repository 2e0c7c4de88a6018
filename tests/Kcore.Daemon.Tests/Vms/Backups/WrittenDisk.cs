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
            byte value = (byte)random.Next(0, 4);
            string write = string.Create(CultureInfo.InvariantCulture, $"write -q {(value == 0 ? "-z -u" : $"-P {value}")} {at} {length}");
            using Turn turn = await Turn.TakeAsync(_running);
            string answer = (await guest.ExecuteAsync("human-monitor-command", new JsonObject { ["command-line"] = $"qemu-io -d /machine/peripheral/{node}/virtio-backend \"{write}\"" }, CancellationToken.None)).ToString();
            Assert.Equal("", answer);
            Content.AsSpan(at, length).Fill(value);
        }
    }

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
}
