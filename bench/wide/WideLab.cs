using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Wide;

internal sealed record Size(int Vms, int Nics, int Networks, int Events, int Backups)
{
    public static Size Small { get; } = new(30, 100, 5, 1000, 5);

    public static Size Large { get; } = new(300, 1000, 50, 10_000, 50);
}

/// <summary>Three nodes with many stopped VMs and one running guest, and two hosts that can join.</summary>
internal sealed partial class WideLab(NodeLan lan, string image) : IAsyncDisposable
{
    public const string Guest = "guest", Network = "net0";

    private const int Members = 3, HttpsPort = 8443;

    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(10);

    private readonly Queue<LanNode> _spares = new(lan.Nodes.Skip(Members));
    private Size _has = new(0, 0, 0, 0, 0);
    private string _token = "";

    public IReadOnlyList<LanNode> Nodes => lan.Nodes;

    public LanNode Node => lan.Nodes[0];

    public string Url => $"https://{Node.Address}:{HttpsPort}";

    public string Chain => Folder("chain");

    /// <summary>Has all stopped VMs, without their nodes.</summary>
    public string AllVms => Manifest("all", Enumerable.Range(0, _has.Vms).Select(number => StoppedVm(number, node: null)));

    public static async Task<WideLab> CreateAsync()
    {
        GuestImage tiny = await GuestImages.TinyAsync();
        string image = tiny.Path ?? throw new InvalidOperationException(tiny.MissingBecause);
        var lab = new WideLab(await NodeLan.CreateAsync(Members + 2), image);
        try
        {
            await lab.StartAsync();
            return lab;
        }
        catch
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    public static string NameOf(int number) => $"vm-{number:000}";

    public LanNode TakeSpare() => _spares.Dequeue();

    public string Folder(string name) => Directory.CreateDirectory(Path.Combine(lan.Directory, name)).FullName;

    public string[] CreateWords(string name) => TestVm.CreateWords(name, Network, image, "--firmware", "bios");

    /// <summary>The CPU time of all daemons, without their hypervisors.</summary>
    public double DaemonMilliseconds() => lan.Nodes.Where(node => node.IsRunning).Sum(node =>
    {
        using var daemon = Process.GetProcessById(node.Pid);
        return daemon.TotalProcessorTime.TotalMilliseconds;
    });

    /// <summary>Runs kctl on the first node. Findings of a loaded machine are no failure.</summary>
    public async Task<string> KctlAsync(params string[] words)
    {
        KctlResult result = await Node.KctlAsync(words, Limit);
        return (words[0] is "status" or "doctor" ? result : result.OrThrow()).Stdout;
    }

    /// <summary>Returns the environment of a kctl that uses HTTPS. The pin changes whenever a node leaves.</summary>
    public async Task<ImmutableDictionary<string, string>> RemoteAsync() => ImmutableDictionary<string, string>.Empty
        .Add("KCORE_HOST", Url).Add("KCORE_TOKEN", _token).Add("KCORE_PIN", Pin().Match(await KctlAsync("cluster", "status")).Value);

    /// <summary>Runs a program in the namespace of the first node, where its HTTPS port is reachable.</summary>
    public async Task<string> RunAsync(IReadOnlyDictionary<string, string> environment, params string[] words) =>
        (await Command.RunAsync("nsenter", [$"--net=/run/netns/{Node.Namespace}", .. words], environment)).OrThrow().Stdout;

    public async Task FillAsync(Size size, Meter meter)
    {
        int[] networks = [.. Enumerable.Range(0, size.Networks).Skip(_has.Networks)];
        int[] vms = [.. Enumerable.Range(0, size.Vms).Skip(_has.Vms)];
        string file = Manifest("networks", networks.Select(OverlayOf));
        await meter.ChangeAsync("apply: new networks, each", () => KctlAsync("apply", "-f", file, "--wait"), networks.Length);
        file = Manifest("vms", vms.Select(number => StoppedVm(number, Nodes[number % Members].Name)));
        await meter.ChangeAsync("apply: new stopped VMs, each", () => KctlAsync("apply", "-f", file), vms.Length);
        await meter.ChangeAsync(
            "api: attach NICs, 6 callers, each", () => RepeatAsync(_has.Nics, size.Nics, AttachAsync), size.Nics - _has.Nics);
        await (_has.Vms == 0 ? KctlAsync([.. CreateWords(Guest), "--wait"]) : Task.CompletedTask);
        await RepeatAsync((int)await Node.LastEventAsync(), size.Events, number =>
            new TokenClient(Node.Socket).SendAsync($$"""PATCH /v1/tokens/wide {"expiresAfterSeconds":{{86_400 + number}}}"""));
        for (int backup = _has.Backups; backup < size.Backups; backup++)
        {
            await KctlAsync("backup", "vm", Guest, "--to", Chain, "--new");
        }

        _has = size;

        async Task AttachAsync(int number)
        {
            using var api = new NodeApi(Nodes[number % Members].Socket, Limit);
            _ = (await api.AttachAsync($"net{number % size.Networks}", $"nic-{number}")).Value
                ?? throw new InvalidOperationException($"NIC {number} was refused");
        }
    }

    public ValueTask DisposeAsync() => lan.DisposeAsync();

    private static Task RepeatAsync(int from, int to, Func<int, Task> step) =>
        Parallel.ForAsync(from, to, new ParallelOptions { MaxDegreeOfParallelism = 6 }, async (number, _) => await step(number));

    private static string OverlayOf(int number) =>
        $$$"""{kind: Network, metadata: {name: net{{{number}}}}, spec: {type: vxlan, gatewayIp: 10.{{{100 + number}}}.0.1/22}}""";

    [GeneratedRegex(@"sha256//[\w+/=]+", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex Pin();

    private string StoppedVm(int number, string? node) => $$"""
        kind: VM
        metadata: {name: {{NameOf(number)}}}
        spec:
          cpu: 1
          memoryBytes: 192M
          storageSizeBytes: 64M
          desiredState: stopped
          nics: [{network: net{{number % Size.Small.Networks}}}]
          disks: [{image: {{Path.Combine(lan.Directory, "idle.raw")}}}]
          {{(node is null ? "" : $"targetNode: {node}")}}
        """;

    private string Manifest(string name, IEnumerable<string> documents)
    {
        string path = Path.Combine(lan.Directory, name + ".yaml");
        File.WriteAllText(path, string.Join("\n---\n", documents));
        return path;
    }

    private async Task StartAsync()
    {
        LanNode[] members = [.. Nodes.Take(Members)];
        BootSector.WriteImage(Path.Combine(lan.Directory, "idle.raw"));
        Array.ForEach(members, node => node.Start());
        await NodeLan.OneClusterAsync(members, Limit);
        await Until.SeenAsync(Limit, "three nodes vote", async () =>
            (await Node.ClusterAsync()).Voters.Length == Members ? null : "not yet");
        await KctlAsync("set", "cluster", "--https", $"{HttpsPort}");
        _token = (await new TokenClient(Node.Socket).CreateAsync("wide", "admin")).Token!;
    }
}
