using System.Diagnostics;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Moves a running VM to another host and back, in turns with the same hypervisor moved manually. Both guests write to their disks and hold a TCP
/// connection meanwhile.
/// </summary>
internal static class Moves
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(2);

    private sealed record Way(string Name, GuestWatch Watch, Func<Task> MoveAsync)
    {
        public Samples Silence { get; } = new();

        public Samples Duration { get; } = new();
    }

    /// <returns>The number of connections, writes and packets that went wrong in the moves of Kcore.</returns>
    public static async Task<int> RunAsync(VmLab lab, int rounds)
    {
        TestVm vm = await TestVm.CreateAsync(lab.Node, "moving", VmLab.Network, lab.Image);
        await vm.ServesAsync(lab.Guest, _limit);
        await using HandMadeVm byHand = await HandMadeVm.StartAsync(lab, vm, "moving");
        await lab.HandMadeServesAsync(vm, _limit);
        using GuestWatch kcore = await GuestWatch.StartAsync(lab.Guest.Namespace, vm.Address), hand = await GuestWatch.StartAsync(lab.HandGuest, vm.Address);
        LanNode[] places = [lab.Node, lab.Guest.Node];
        int moves = 0;
        Way[] ways =
        [
            new("kctl move vm", kcore, async () => (await lab.Node.KctlAsync(["move", "vm", vm.Name, "--to", places[++moves % 2].Name], _limit)).OrThrow()),
            new("by hand", hand, () => byHand.MoveAsync(usesTls: false)),
        ];
        for (int move = 0; move < rounds * 2; move++)
        {
            foreach (Way way in move % 2 == 0 ? ways : ways.Reverse())
            {
                long begun = Stopwatch.GetTimestamp();
                await way.MoveAsync();
                way.Duration.Add(Stopwatch.GetElapsedTime(begun).TotalSeconds);
                await way.Watch.ReportsAsync(_limit);
                way.Silence.Add(way.Watch.LongestSilence(begun).TotalMilliseconds);
            }
        }

        Console.WriteLine($"{rounds * 2} moves of a running VM, there and back; median (least to most)");
        foreach (Way way in ways)
        {
            Console.WriteLine(
                $"  {way.Name,-14} silence {way.Silence.Text("0")} ms, duration {way.Duration.Text("0.0")} s, ended connections {way.Watch.EndedConnections}, failed writes {way.Watch.FailedWrites}, packets received twice {way.Watch.RepeatedBeats}");
        }

        int wrong = kcore.EndedConnections + kcore.FailedWrites + kcore.RepeatedBeats;
        await vm.DeleteAsync();
        return wrong;
    }
}
