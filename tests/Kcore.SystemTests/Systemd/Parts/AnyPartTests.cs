using System.Diagnostics;
using System.Globalization;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd.Parts;

/// <summary>Each <see cref="Part"/> fails in turn, and returns. <c>KCORE_PARTS=switch,vm-host</c> selects parts and their order.</summary>
[Trait("Category", "slow")]
[Collection(Alone.Name)]
public sealed class AnyPartTests(ITestOutputHelper output)
{
    /// <summary>Longer than the timeouts for a LAN and for a drive, so that a needless step would happen.</summary>
    private static readonly TimeSpan _outage = TimeSpan.FromSeconds(50);

    private static readonly TimeSpan _betweenSteps = TimeSpan.FromMinutes(10);

    private readonly Dictionary<Fate, long> _steps = [];

    [Fact]
    public async Task With_two_servers_a_witness_and_a_direct_cable_no_single_failure_needs_a_person()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(3, losesUnflushed: true);
        await using var office = new Office(lan);
        try
        {
            await office.CreateAsync(image);
            await office.HealthyAsync();
            using GuestWatch watch = await GuestWatch.StartAsync(office.Users, Office.VmAddress);
            SystemdHost owner = office.Servers[0];
            string[]? chosen = Environment.GetEnvironmentVariable("KCORE_PARTS")?.Split(',');
            foreach (string name in chosen ?? Part.Of(office, owner).Select(part => part.Name))
            {
                owner = await LoseAsync(Part.Of(office, owner).Single(part => part.Name == name), office, owner, watch);
            }
        }
        catch (Exception e)
        {
            // The exception for a crashed daemon would replace this one.
            output.WriteLine(e.Message);
            await Task.WhenAll(office.Hosts.Select(host => host.ThawDriveAsync()));
            output.WriteLine(await office.JournalsAsync());
            throw;
        }
    }

    /// <summary>Starts the probe in the guest that has booted on the other host, and checks its disk.</summary>
    private static async Task ContinueAsync(Office office, GuestWatch watch, GuestTrace trace)
    {
        await Until.SeenAsync(Office.Timeout, "the guest boots on the other host", async () =>
            trace.Moves > 0 && await office.ReachesAsync(Office.VmAddress) ? null : $"its last frame came from {trace.Host.Name}");
        long flushed = Math.Max(trace.Flushed, watch.FaultlessRecord);
        await Until.SeenAsync("the guest reads its disk", async () =>
        {
            GuestAnswer found = await watch.AskAsync();
            Assert.True(found.IsWhole && found.Record >= flushed, $"the guest had flushed record {flushed}: {found}");
            return null;
        });
    }

    private static async Task WorksAsync(Office office, GuestTrace trace, bool hasLan)
    {
        long flushed = trace.Flushed;
        await Until.SeenAsync(Office.Timeout, "the guest works", async () =>
            trace.Flushed < flushed + 2 ? $"it has not written for {trace.Stall}"
            : hasLan && !await office.ReachesAsync(Office.VmAddress) ? "the LAN does not reach it"
            : hasLan && !await office.ReachesAsync(Office.ClusterAddress) ? "the LAN does not reach the address of the cluster"
            : null);
    }

    private static Task PassedAsync(TimeSpan time, long since) =>
        time - Stopwatch.GetElapsedTime(since) is { Ticks: > 0 } left ? Task.Delay(left) : Task.CompletedTask;

    /// <returns>The server that runs the VM afterwards.</returns>
    private async Task<SystemdHost> LoseAsync(Part part, Office office, SystemdHost owner, GuestWatch watch)
    {
        await (_steps.TryGetValue(part.Fate, out long last) ? PassedAsync(_betweenSteps, last) : Task.CompletedTask);
        await (part.IsOfLink ? office.UsesCableAsync() : Task.CompletedTask);
        bool boots = part.Fate is Fate.LeavesDrive or Fate.LeavesHost;
        string bootId = (await watch.AskAsync()).BootId;
        using var trace = new GuestTrace(office.Servers, owner);
        long begun = Stopwatch.GetTimestamp();
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{DateTime.UtcNow:T} {part.Name}, with the VM on {owner.Name}"));

        await part.FailAsync();
        await (boots ? ContinueAsync(office, watch, trace) : Task.CompletedTask);
        await PassedAsync(_outage, begun);
        await WorksAsync(office, trace, hasLan: part.Fate != Fate.IsCutOff);
        await part.ReturnAsync();
        await office.HealthyAsync();
        await WorksAsync(office, trace, hasLan: true);
        await watch.ReportsAsync(Office.Timeout);

        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"  no write for {trace.LongestStall.TotalSeconds:0.0} s, no LAN for {watch.LongestSilence(begun).TotalSeconds:0.0} s"));
        Assert.Equal(part.Fate is Fate.Stays or Fate.IsCutOff ? 0 : 1, trace.Moves);
        Assert.Equal(boots, (await watch.AskAsync()).BootId != bootId);

        // A dead drive gives errors to the guest until the failover. The guest that runs now must have got none.
        Assert.True(watch.Record <= watch.FaultlessRecord, $"a write after record {watch.FaultlessRecord} has failed");
        if (part.Fate is Fate.FollowsLan or Fate.LeavesDrive)
        {
            _steps[part.Fate] = Stopwatch.GetTimestamp();
        }

        return trace.Host;
    }
}
