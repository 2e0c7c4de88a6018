using System.Diagnostics;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Vms;

/// <summary>Measures what the protection of a VM costs its guest.</summary>
internal static class ProtectionCosts
{
    private const int WrittenMebibytes = 32;

    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(20);

    public static async Task RunAsync(int rounds)
    {
        string image = await VmLab.ImageAsync();
        await using NodeLan lan = await NodeLan.CreateAsync(4);
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await FaultCourse.VotersAsync(lan, 3);
        using ProtectionCourse course = await ProtectionCourse.CreateAsync(lan, image);
        Costs alone = new(), with = new();
        for (int i = 0; i < rounds; i++)
        {
            await with.MeasureAsync(course);
            await course.ProtectAsync(false);
            await alone.MeasureAsync(course);
            await course.ProtectAsync(true);
        }

        Console.WriteLine($"without protection: {alone}");
        Console.WriteLine($"with protection:    {with}");
    }

    /// <summary>What the guest and its node notice.</summary>
    private sealed class Costs
    {
        private readonly Samples _flush = new(), _speed = new(), _sent = new(), _memory = new();

        public async Task MeasureAsync(ProtectionCourse course)
        {
            long first = course.Watch.Record, begun = Stopwatch.GetTimestamp();
            await Task.Delay(_quiet);
            _flush.Add(Stopwatch.GetElapsedTime(begun).TotalMilliseconds / Math.Max(1, course.Watch.Record - first));
            LanNode host = await course.HostAsync();
            long sent = await host.SentBytesAsync();
            _speed.Add(await course.WriteAsync(WrittenMebibytes) / 1e6);
            _sent.Add((await host.SentBytesAsync() - sent) / (WrittenMebibytes * 1048576.0));
            _memory.Add(await course.MemoryAsync() / 1048576.0);
        }

        public override string ToString() =>
            $"a flushed write every {_flush.Text("0.00")} ms; one write after the other {_speed.Text("0")} MB/s, for which the node sends {_sent.Text("0.00")} bytes per byte; the hypervisor has {_memory.Text("0")} MiB";
    }
}
