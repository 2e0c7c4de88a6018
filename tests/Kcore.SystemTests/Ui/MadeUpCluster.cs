using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace Kcore.SystemTests.Ui;

/// <summary>Answers the requests of the page like a daemon, with data of any size.</summary>
internal sealed class MadeUpCluster : IAsyncDisposable
{
    /// <summary>A name that would run a script if the page used it as HTML.</summary>
    public const string Hostile = "<script>document.title='run'</script><img src=x onerror=\"document.title='run'\">";

    private readonly WebApplication _app;

    private MadeUpCluster(WebApplication app, string directory) => (_app, Directory) = (app, directory);

    public string Directory { get; }

    /// <summary>The requests that change something, such as <c>DELETE /v1/nodes/a</c>, with their bodies.</summary>
    public ConcurrentQueue<string> Changes { get; } = [];

    /// <summary>The header <c>User-Agent</c> of the last change.</summary>
    public string? Agent { get; private set; }

    /// <summary>JSON that replaces the usual answer to a GET request. The key is its path and query.</summary>
    public ConcurrentDictionary<string, string> Replaced { get; } = new(StringComparer.Ordinal);

    /// <summary>Changes are answered when this is complete.</summary>
    public Task Answers { get; set; } = Task.CompletedTask;

    /// <summary>If given, all changes are refused with this message.</summary>
    public string? Refusal { get; set; }

    /// <summary>The answer to all other changes.</summary>
    public string Reply { get; set; } = "{}";

    /// <summary>Whether the dead host is alive again.</summary>
    public bool HasReturned { get; set; }

    public string Socket => Path.Combine(Directory, "kcored.sock");

    public static async Task<MadeUpCluster> StartAsync(int hosts, int guestsPerHost)
    {
        string directory = System.IO.Directory.CreateTempSubdirectory("kcore-ui").FullName;
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel((KestrelServerOptions kestrel) => kestrel.ListenUnixSocket(Path.Combine(directory, "kcored.sock")));
        WebApplication app = builder.Build();
        MadeUpCluster cluster = new(app, directory);
        cluster.Map(hosts, guestsPerHost);
        await app.StartAsync();
        return cluster;
    }

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        System.IO.Directory.Delete(Directory, recursive: true);
    }

    private static string Host(int i) => i == 1 ? Hostile : string.Create(CultureInfo.InvariantCulture, $"host-{i:000}");

    private static string Id(int i) => i.ToString("x32", CultureInfo.InvariantCulture);

    private void Map(int hosts, int guestsPerHost)
    {
        int[] all = [.. Enumerable.Range(0, hosts)];
        var guests = all.SelectMany(host => Enumerable.Range(0, guestsPerHost).Select(i => (Host: host, Name: string.Create(CultureInfo.InvariantCulture, $"vm-{host:000}-{i:00}"), Address: $"10.{host / 200}.{host % 200}.{i + 2}"))).ToArray();
        _app.Use((context, next) =>
            HttpMethods.IsGet(context.Request.Method) && Replaced.TryGetValue($"{context.Request.Path}{context.Request.QueryString}", out string? json)
                ? context.Response.WriteAsync(json, context.RequestAborted)
                : next(context));
        Replaced["/v1/networks?specs=true"] = """[{"name":"private","type":"vxlan","spec":{"publish":["8080:vm-000-00:80","8081:web-1:80"]}}]""";
        Text("/v1/tasks", """
            {"tasks":[{"id":"host-000-0a0b0c","kind":"move","subject":"vm-000-00","text":"move VM vm-000-00 to node host-003","node":"host-000","user":"root",
                       "state":"running","startedAt":"2026-01-02T03:04:05Z","progress":{"what":"memory","doneBytes":536870912,"totalBytes":2147483648}},
                      {"id":"host-000-0d0e0f","kind":"pull","subject":"alma-9","text":"pull image alma-9","node":"host-000","state":"failed",
                       "startedAt":"2026-01-02T02:04:05Z","endedAt":"2026-01-02T02:05:05Z","problem":{"message":"the checksum differs","details":[]}}],
             "missing":[]}
            """);
        Text(Routes.Snapshots, """{"snapshots":[{"vm":"vm-000-00","name":"before-upgrade","node":"host-000"}],"missing":[]}""");
        Answer(Routes.Version, ApiJson.Default.VersionInfo, new VersionInfo("0.1.0", Host(0)));
        Answer(Routes.Status, ApiJson.Default.StatusReport, new StatusReport
        {
            Node = Host(0),
            NodeId = Id(0),
            Version = "0.1.0",
            Phase = "member",
            ClusterId = Id(9),
            ClusterEpoch = 1,
            Digest = "00",
            DigestDiffers = [],
            Members = [],
            Consensus = new ConsensusStatus("leader", Host(0), 1, 1, 1, [Host(0)], true, [], 2, null),
            Dataplane = new DataplaneStatus(1, guestsPerHost, DateTimeOffset.UtcNow, 1, 0, false, []),
            Degraded = ["node host-002 is dead"],
            Findings = [new FindingInfo("members", "failure", "node host-002 is dead", "kctl get nodes"), new FindingInfo("memory", "warning", "3 VMs may use more memory than this host has", "kctl top")],
        });
        _app.MapGet(Routes.Nodes, () => Results.Json(
            [.. all.Select(i => new NodeSummary(Id(i), Host(i), $"192.0.{i / 250}.{i % 250 + 1}", i == 2 && !HasReturned ? "dead" : "alive", i < 5 ? "voter" : "observer", false, 1, "0.1.0"))],
            ApiJson.Default.ImmutableArrayNodeSummary));
        Answer(Routes.Networks, ApiJson.Default.ImmutableArrayNetworkSummary, [new NetworkSummary("private", "vxlan", "10.0.0.1", "255.0.0.0", 0, true, "kbr-private", hosts, null)]);
        Answer(Routes.Vms, ApiJson.Default.ImmutableArrayVmSummary, [.. guests.Select(g => new VmSummary("vm-00000000", g.Name, 2, 2L << 30, 10L << 30, g.Host == 2 ? "Unknown" : "Running", g.Host == 2 ? "node host-002 does not answer" : null, Host(g.Host), g.Address))]);
        Answer(Routes.Nics, ApiJson.Default.ImmutableArrayNicInfo, [.. guests.Select(g => new NicInfo(g.Name, "private", Host(g.Host), "52:54:00:00:00:01", $"{g.Address}/8", "10.0.0.1", 1450, "tap-1", "kbr-private", Id(1), "Ready", null, null, null))]);
        Answer(Routes.Usage, ApiJson.Default.UsageReport, new UsageReport(
            [.. all.Where(i => i != 2).Select(i => new NodeUsage(Host(i), 16, i % 16, 64L << 30, (long)(i % 60) << 30, 1L << 40, (long)(i % 900) << 30,
                [.. guests.Where(g => g.Host == i).Select(g => new GuestUsage(g.Name, 0.5, 1L << 30, 1e6, 1e5, 0))])
                { VmMemoryBytes = guestsPerHost * (2L << 30) })], ["node host-002 is dead"]));
        Answer(Routes.UsageHistory, ApiJson.Default.UsageSeries, new UsageSeries(Host(0), null, 15, [.. Enumerable.Range(0, 240).Select(i => new GuestUsage("", 4 + Math.Sin(i / 9.0), (20L + i % 7) << 30, 1e6 * (2 + Math.Sin(i / 20.0)), 4e5, i % 50 == 0 ? 3 : 0))]));
        EventInfo died = new(1, DateTimeOffset.UtcNow, "MemberDead", Id(2), Host(0), null, $"node {Hostile} is dead", ImmutableSortedDictionary<string, string>.Empty);
        Answer(Routes.Events, ApiJson.Default.EventInfo, died);
        Answer(Routes.RecentEvents, ApiJson.Default.EventReport, new EventReport([died with { Time = died.Time.AddHours(-3), Type = "VmStopped", Message = "VM vm-003-00 was shut down on request", Node = Id(3) }, died], []));
        Answer(Routes.Images, ApiJson.Default.ImageInfoArray, [
            new ImageInfo("debian-12", "", "Ready", 3L << 30, "https://example.org/debian-12-genericcloud-amd64.qcow2", Host(0), DateTimeOffset.UtcNow.AddDays(-2)),
            new ImageInfo("ubuntu-24.04", "", "Pulling", 0, "https://example.org/noble-server-cloudimg-amd64.img", Host(2), null) { Progress = new TransferProgress("download", 200 << 20, 600 << 20) },
            new ImageInfo("fedora-41", "", "Available", 0, "https://example.org/Fedora-Cloud-Base.qcow2", Host(0), null),
        ]);
        Text("/v1/vms/{name}", $$"""
            {"restart":"on-failure","hypervisor":"QEMU 7.2.22","createdAt":"2026-01-02T03:04:05Z","startedAt":"2026-01-02T03:04:05Z","warnings":["it has no SSH key"],
             "nics":[{"network":"private","mac":"52:54:00:00:00:01","address":"10.0.0.2/8","device":"tap-1","assignment":"static","state":"Ready"}],
             "disks":[{"path":"/d","sizeBytes":10737418240,"usedBytes":2147483648,"image":"debian-12","sha256":"","source":""}],
             "snapshots":[{"name":"before-upgrade","createdAt":"2026-01-02T03:04:05Z","diskBytes":5368709120,"usedBytes":1048576}],
             "spec":{"name":"vm-000-00","os":"windows","isos":[{"image":"/srv/win.iso"}]} }
            """);
        _app.MapGet(Routes.Disks, (string? vm) => Results.Json(
            new DiskReport(
                [
                    .. guests.Where(g => vm is null || g.Name == vm).SelectMany(g => (DiskInfo[])[
                        new DiskInfo("disk0", g.Name, Host(g.Host), "Attached", 10L << 30, 2L << 30, "/d"),
                        new DiskInfo("data", g.Name, Host(g.Host), "Attached", 100L << 30, 1L << 30, "/d") { StorageName = "fast" },
                        new DiskInfo("logs", g.Name, Host(g.Host), "Waiting", 10L << 30, 0, "/d") { Reason = $"it is older than {Hostile}" },
                    ]),
                    .. vm is null ? (DiskInfo[])[new DiskInfo("db-01-data", null, Host(0), "Kept", 100L << 30, 3L << 30, "/d"), new DiskInfo(Hostile, null, Host(1), "Kept", 1L << 30, 0, "/d")] : [],
                ],
                vm is null ? ["node host-002 does not answer"] : []),
            ApiJson.Default.DiskReport));
        Text("/v1/networks/{name}", """
            {"name":"private","type":"vxlan","networkCidr":"10.0.0.0/24","gatewayIp":"10.0.0.1","encryption":"wireguard","nodes":[{"node":"host-000","state":"Ready"},{"node":"host-002","state":"Unknown","reason":"node host-002 does not answer"}]}
            """);
        Text(Routes.Ips, """
            {"subnet":"10.0.0.0/24","size":253,"used":2,"free":240,"resting":0,"next":"10.0.0.15","parked":[],"reserved":[{"first":"10.0.0.1","last":"10.0.0.1","reason":"gateway"}],
             "leases":[{"address":"10.0.0.2","nic":"vm-000-00","state":"held"},{"address":"10.0.0.3","nic":"db-01","state":"reserved"}]}
            """);
        CreateGroupRequest db = new() { Name = "db", Members = ["vm-000-*"], Allow = ["web:5432", "front"] }, front = new() { Name = "front", Members = ["vm-000-00"], Allow = ["db:80"] };
        Answer(Routes.Groups, ApiJson.Default.ImmutableArrayGroupSummary, [new GroupSummary("db", guestsPerHost, db), new GroupSummary("front", 1, front), new GroupSummary("open", 0, new CreateGroupRequest { Name = "open", Members = [] })]);
        Answer(Routes.Groups + "/front", ApiJson.Default.GroupDetail, new GroupDetail("front", front, [], [new GroupRuleCount("db:80", 0)], [], []));
        Answer(Routes.Groups + "/db", ApiJson.Default.GroupDetail, new GroupDetail(
            "db",
            db,
            [.. guests.Where(g => g.Host == 0).Select(g => new GroupMember(g.Name, "private", g.Address, Host(0)))],
            [new GroupRuleCount("web:5432", 0), new GroupRuleCount("front", 12)],
            [
                new RefusedConnection("db", Hostile, "vm-000-00", "tcp 22", 14, DateTimeOffset.UtcNow, "kctl set group db --allow 192.0.2.7:22"),
                new RefusedConnection("front", "192.0.2.8", "vm-000-00", "udp 53", 3, DateTimeOffset.UtcNow.AddMinutes(-5), "kctl set group front --allow 192.0.2.8:53/udp"),
            ],
            ["node host-002 does not answer"]));
        Text("/v1/nodes/{name}", """{"path":{"state":"works"},"warnings":["the clock of this node is 3 s late"]}""");
        Text(Routes.Backups, """
            [{"name":"nightly","state":"Failed","next":"2026-01-02T03:04:05Z","lastSuccess":"2026-01-01T03:04:05Z","spec":{"name":"nightly","to":"/mnt/backup","at":"01:00","nodes":["host-000"]},
              "vms":[{"vm":"vm-000-00","state":"Failed","latest":"2026-01-01T03:04:05Z","node":"host-000","backups":7,"bytes":1048576,"totalBytes":73400320,"failure":{"node":"host-000","time":"2026-01-02T03:04:05Z","reason":"the disk is full","next":"df /mnt/backup"}},
                     {"vm":"old","state":"Deleted","latest":"2026-01-01T03:04:05Z","node":"host-000","backups":1,"bytes":1048576,"totalBytes":1048576}]}]
            """);
        _app.MapFallback(async context =>
        {
            using StreamReader body = new(context.Request.Body);
            Agent = context.Request.Headers.UserAgent;
            Changes.Enqueue($"{context.Request.Method} {context.Request.Path}{context.Request.QueryString} {await body.ReadToEndAsync()}".TrimEnd());
            await Answers;
            context.Response.StatusCode = Refusal is null ? StatusCodes.Status200OK : StatusCodes.Status409Conflict;
            await context.Response.WriteAsync(Refusal is null ? Reply : $$"""{"code":"FailedPrecondition","message":"{{Refusal}}","details":[]}""");
        });

        // The console shows what is typed, as a guest does.
        _app.MapGet("/v1/vms/{name}/console", async context =>
        {
            context.Response.Headers.Upgrade = Routes.ConsoleProtocol;
            await using Stream console = await context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
            await console.CopyToAsync(console);
        });
    }

    private void Text(string path, string json) => _app.MapGet(path, () => Results.Text(json, "application/json"));

    private void Answer<T>(string path, JsonTypeInfo<T> type, T value) => _app.MapGet(path, () => Results.Json(value, type));
}
