using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Overlay;

/// <summary>Groups that limit what their members may connect to, on real daemons.</summary>
public sealed class OutgoingRuleTests(ITestOutputHelper output)
{
    private const int Postgres = 5432, Ssh = 22;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public Task A_member_reaches_only_what_is_allowed_and_the_refusal_names_the_command_that_allows_it() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        a.Start(new DaemonSettings());
        b.Start(new DaemonSettings());
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "out", "10.92.0");
        Guest web = await network.AttachAsync(a, "web-01"), db = await network.AttachAsync(b, "db-01");
        await using Echo sql = Echo.Tcp(db, Postgres, lan.Directory), ssh = Echo.Tcp(db, Ssh, lan.Directory);
        (await b.KctlAsync("create", "group", "db", "--member", "db-*")).OrThrow();
        (await b.KctlAsync("create", "group", "web", "--member", "web-*", "--outgoing", $"db:{Postgres}")).OrThrow();

        await Until.SeenAsync(Timeout, "the database answers", () => AskAsync(Postgres));
        await Until.SeenAsync(Timeout, "the other port is closed", async () => await AskAsync(Ssh) is null ? "it answers" : null);
        await web.PingAsync(db.Address);
        string next = "";
        await Until.SeenAsync(Timeout, "the refusal to be described", async () =>
        {
            KctlResult described = (await b.KctlAsync("describe", "group", "web", "-o", "json")).OrThrow();
            next = described.Read(ApiJson.Default.GroupDetail).Refused.FirstOrDefault(r => r.At == "db-01" && r.Port == $"tcp {Ssh}")?.Next ?? "";
            return next.Length > 0 ? null : described.Stdout;
        });
        Assert.Equal($"kctl set group web --outgoing db:{Ssh}", next);
        Assert.Contains($"web-01 may not connect to db-01, tcp {Ssh} (", (await a.KctlAsync("doctor")).Stdout, StringComparison.Ordinal);
        (await b.KctlAsync(next.Split(' ')[1..])).OrThrow();
        await Until.SeenAsync(Timeout, "the port is open", () => AskAsync(Ssh));
        (await a.KctlAsync("delete", "group", "web")).OrThrow();
        (await a.KctlAsync("delete", "group", "db")).OrThrow();

        Task<string?> AskAsync(int port) => Echo.AskAsync(web.Namespace, $"TCP:{db.Address}:{port}");
    });
}
