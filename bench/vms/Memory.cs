using System.Globalization;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>Measures how much memory and processor time the daemon needs for the VMs of its node.</summary>
internal static class Memory
{
    private static readonly TimeSpan _settles = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _idle = TimeSpan.FromSeconds(30);

    public static async Task RunAsync(VmLab lab, int count)
    {
        TestVm[] vms = await Task.WhenAll(Enumerable.Range(0, count).Select(i => TestVm.CreateAsync(lab.Node, $"many-{i}", VmLab.Network, lab.Image)));
        await Task.WhenAll(vms.Select(v => v.ServesAsync(lab.Guest, TimeSpan.FromMinutes(10))));
        await PrintAsync(lab, $"with {count} VMs");
        await Task.WhenAll(vms.Select(v => v.DeleteAsync()));
    }

    /// <summary>Lets the daemon settle, and prints its resident memory (proc_pid_status(5)) and its share of a processor.</summary>
    public static async Task PrintAsync(VmLab lab, string when)
    {
        LanNode node = lab.Node;
        await Task.Delay(_settles);
        TimeSpan used = await node.ProcessorTimeAsync();
        await Task.Delay(_idle);
        double share = (await node.ProcessorTimeAsync() - used) / _idle * 100;
        string[] status = await File.ReadAllLinesAsync($"/proc/{node.Pid}/status");
        Console.WriteLine(
            $"The daemon {when}: {Mebibytes("VmRSS")} MiB, of which {Mebibytes("RssFile")} are pages of files; "
                + $"peak {Mebibytes("VmHWM")} MiB; {share:0.0} % of a CPU");

        long Mebibytes(string field) =>
            long.Parse(status.Single(l => l.StartsWith(field, StringComparison.Ordinal)).Split()[^2], CultureInfo.InvariantCulture) >> 10;
    }
}
