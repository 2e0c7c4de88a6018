using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Groups of guests on real daemons: who reaches their members, and what users are told.</summary>
public sealed class GroupTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const int Postgres = 5432, Ssh = 22;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task The_rules_of_a_group_hold_for_everybody_and_on_every_host()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "groups", Three.NextSubnet(), "--public-access");
        await using NatNetwork nat = await NatNetwork.CreateAsync(Lan, A, "groups-nat", Three.NextSubnet(), "--publish", "8090:front:80");
        Guest web = await network.AttachAsync(A, "web-01"), remoteWeb = await network.AttachAsync(B, "web-02"), other = await network.AttachAsync(B, "other"), db = await network.AttachAsync(A, "db-01");
        Guest front = await nat.AttachAsync("front");
        await using Echo sql = Echo.Tcp(db, Postgres, Lan.Directory), ssh = Echo.Tcp(db, Ssh, Lan.Directory), http = Echo.Tcp(front, 80, Lan.Directory), open = Echo.Udp(other, 53, Lan.Directory);
        try
        {
            await ReachesAsync(other.Namespace, db, Ssh);
            KctlResult created = (await B.KctlAsync("create", "group", "db", "--member", "db-*", "--allow", $"web:{Postgres}")).OrThrow();
            Assert.Contains("no firewall group or guest is called 'web' yet", created.Stdout, StringComparison.Ordinal);
            (await C.KctlAsync("create", "group", "web", "--member", "web-*")).OrThrow();
            (await C.KctlAsync("create", "group", "front", "--member", "front", "--allow", "none")).OrThrow();

            await ReachesAsync(web.Namespace, db, Postgres);
            await ReachesAsync(remoteWeb.Namespace, db, Postgres);
            await RefusedAsync(web.Namespace, db, Ssh);
            await RefusedAsync(other.Namespace, db, Postgres);
            await RefusedAsync(front.Namespace, db, Postgres);
            await other.PingAsync(db.Address);
            await ReachesAsync(A.Namespace, db, Ssh);
            await ReachesAsync(B.Namespace, db, Ssh);
            await Until.SeenAsync(Timeout, "the guest receives answers", async () => await Echo.AskAsync(db.Namespace, $"UDP:{other.Address}:53"));

            // A machine of the LAN is refused, also if another host passes its packets on.
            foreach (LanNode router in (LanNode[])[A, B])
            {
                (await Command.RunAsync("ip", ["-n", Lan.Switch, "route", "replace", $"{network.Subnet}.0/24", "via", router.Address])).OrThrow();
                await RefusedAsync(Lan.Switch, db, Postgres);
            }

            // A rule for the addresses of the LAN holds by every host, and only for its port.
            (await A.KctlAsync("set", "group", "db", "--allow", $"{B.Address[..B.Address.LastIndexOf('.')]}.0/24:{Ssh}")).OrThrow();
            foreach (LanNode router in (LanNode[])[A, B])
            {
                (await Command.RunAsync("ip", ["-n", Lan.Switch, "route", "replace", $"{network.Subnet}.0/24", "via", router.Address])).OrThrow();
                await ReachesAsync(Lan.Switch, db, Ssh);
                await RefusedAsync(Lan.Switch, db, Postgres);
            }

            // Publishing a port is a permission.
            await Until.SeenAsync(Timeout, "the published port answers", async () => await Echo.AskAsync(Lan.Switch, $"TCP:{A.Address}:8090"));

            // The refusal is reported with a command that allows the connection.
            string next = "";
            await Until.SeenAsync(Timeout, "the refusal to be described", async () =>
            {
                KctlResult described = (await C.KctlAsync("describe", "group", "db", "-o", "json")).OrThrow();
                next = described.Read(ApiJson.Default.GroupDetail).Refused.FirstOrDefault(r => r.From == "web-01" && r.Port == $"tcp {Ssh}")?.Next ?? "";
                return next.Length > 0 && described.Stdout.Contains($"any client behind node {B.Name}", StringComparison.Ordinal) ? null : described.Stdout;
            });
            Assert.Equal($"kctl set group db --allow web:{Ssh}", next);
            Assert.Contains($"web-01 was refused at db-01, tcp {Ssh} (", (await A.KctlAsync("doctor")).Stdout, StringComparison.Ordinal);
            (await C.KctlAsync(next.Split(' ')[1..])).OrThrow();
            await ReachesAsync(web.Namespace, db, Ssh);

            await Until.SeenAsync(Timeout, "the name of the group leads to a member", async () =>
                await DnsMessage.AskAsync(other.Namespace, network.Gateway, "web.group.kcore.internal", ProtocolType.Udp, TimeSpan.FromSeconds(1)) is var address
                && (address == web.Address || address == remoteWeb.Address) ? null : address ?? "no answer");

            Guest moved = await Lan.MoveAsync(C, db, C);
            await network.MovedAsync(db, moved);
            await using Echo again = Echo.Tcp(moved, Postgres, Lan.Directory);
            await ReachesAsync(web.Namespace, moved, Postgres);
            await RefusedAsync(other.Namespace, moved, Postgres);

            (await A.KctlAsync("delete", "group", "db")).OrThrow();
            await ReachesAsync(other.Namespace, moved, Postgres);
        }
        finally
        {
            foreach (string group in (string[])["db", "web", "front"])
            {
                await A.KctlAsync("delete", "group", group);
            }

            await Command.RunAsync("ip", ["-n", Lan.Switch, "route", "del", $"{network.Subnet}.0/24"]);
        }
    }

    private static Task ReachesAsync(string from, Guest to, int port) =>
        Until.SeenAsync(Timeout, $"{from} reaches {to.Name} at port {port}", async () => await Echo.AskAsync(from, $"TCP:{to.Address}:{port}"));

    private static Task RefusedAsync(string from, Guest to, int port) =>
        Until.SeenAsync(Timeout, $"{from} is refused by {to.Name} at port {port}", async () => await Echo.AskAsync(from, $"TCP:{to.Address}:{port}") is null ? "it answers" : null);
}
