using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Systemd;
using Kcore.SystemTests.Systemd.Parts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Sites;

/// <summary>Two servers share a LAN behind a NAT router, and their witness is a rented host. All three have systemd.</summary>
[Trait("Category", "slow")]
public sealed class RentedWitnessTests(ITestOutputHelper output)
{
    private static readonly TimeSpan _outage = TimeSpan.FromMinutes(10);

    [Fact]
    public async Task The_guest_notices_no_outage_of_the_internet_and_fails_over_when_its_server_loses_power()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using NodeLan namespaces = await NodeLan.CreateAsync(0);
        await using SystemdLan lan = await SystemdLan.BootAsync(3, losesUnflushed: true);
        await using var office = new Office(lan);
        try
        {
            await office.NameSwitchAsync();
            Internet internet = await OfficeLine.ConnectAsync(namespaces, office, office.Witness);
            await WitnessPowerCutTests.InstallAsync(
                office.Servers[0], office.Servers[1], office.Witness, witnessAddress: OfficeLine.RentedAddress);
            await office.CreateLanAsync();
            await office.CreateVmAsync(image);
            await office.HealthyAsync();
            output.WriteLine(await office.KctlAsync("cluster", "status"));
            using GuestWatch watch = await GuestWatch.StartAsync(office.Users, Office.VmAddress);

            await LoseInternetAsync(internet, office, watch);
            await LoseServerAsync(office, watch);
        }
        catch (Exception e)
        {
            // The exception for a crashed daemon would replace this one.
            output.WriteLine(e.Message);
            output.WriteLine(await office.JournalsAsync());
            throw;
        }
    }

    private static async Task<ImmutableArray<EventInfo>> EventsAsync(SystemdHost host)
    {
        using var api = new NodeApi(host.PathOf(Routes.DefaultSocket), Office.Timeout);
        return await api.EventsAsync(0);
    }

    private static async Task<VmDetail> VmAsync(SystemdHost host) =>
        JsonSerializer.Deserialize(await host.RunAsync("kctl", "describe", "vm", Office.Vm, "-o", "json"), ApiJson.Default.VmDetail)!;

    private async Task LoseInternetAsync(Internet internet, Office office, GuestWatch watch)
    {
        SystemdHost owner = office.Servers[0];
        string bootId = (await watch.AskAsync()).BootId;
        long lastEvent = (await EventsAsync(owner)).Max(e => e.Sequence);
        long begun = Stopwatch.GetTimestamp();
        using var trace = new GuestTrace(office.Servers, owner);

        await internet.FilterAsync("drop");
        await Task.Delay(_outage);

        Assert.Contains(" dead ", await owner.RunAsync("kctl", "get", "nodes"), StringComparison.Ordinal);
        Assert.Equal("Running", (await VmAsync(owner)).Summary.State);
        await watch.ReportsAsync(Office.Timeout);
        await internet.FilterAsync(SiteSteps.OnlyMeshPort);
        await office.HealthyAsync();
        await watch.ReportsAsync(Office.Timeout);

        output.WriteLine($"without the internet: no write for {trace.LongestStall}, no answer for {watch.LongestSilence(begun)}");
        EventInfo[] events = [.. (await EventsAsync(owner)).Where(e => e.Sequence > lastEvent)];
        Assert.DoesNotContain(events, e => e.Type is "VmFrozen" or "VmPaused" or "VmFenced");

        // The VM is at risk without the witness, but its replica must get every write.
        string[] states = [.. events.Where(e => e.Type == "VmHaStateChanged").Select(e => e.Message)];
        Assert.NotEmpty(states);
        Assert.All(states, state => Assert.Matches($"^VM {Office.Vm} is (at risk|protected)", state));
        Assert.Equal((0, 0, 0), (trace.Moves, watch.EndedConnections, watch.FailedWrites));
        Assert.Equal(bootId, (await watch.AskAsync()).BootId);
    }

    private async Task LoseServerAsync(Office office, GuestWatch watch)
    {
        SystemdHost survivor = office.Servers[1];
        await office.Servers[0].PowerOffAsync();
        long flushed = watch.FaultlessRecord;

        TimeSpan took = await Until.SeenAsync(Office.Timeout, $"the guest answers from {survivor.Name}", async () =>
        {
            VmSummary vm = (await VmAsync(survivor)).Summary;
            return vm.Node == survivor.Name && await office.ReachesAsync(Office.VmAddress) ? null : $"it is {vm.State} on {vm.Node}";
        });

        output.WriteLine($"the guest answers {took} after the power cut");
        await Until.SeenAsync("the guest reads its disk", async () =>
        {
            GuestAnswer found = await watch.AskAsync();
            Assert.True(found.IsWhole && found.Record >= flushed, $"the guest had flushed record {flushed}: {found}");
            return null;
        });
    }
}
