using System.Collections.Immutable;
using System.Globalization;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Wide;

/// <summary>The rows that change nothing.</summary>
internal sealed class Reads(WideLab lab, Meter meter)
{
    private static readonly string[] _commands =
    [
        "help", "version", "status", "cluster status", "get vms", "get vms -o json", "get all -o yaml", "inventory", "get nodes",
        "get networks", "get nics", "get ips --network net0", "get disks", "get snapshots", "get images", "get storages", "get tasks",
        "describe vm guest", "describe network net0", "doctor", "doctor vm guest", "plan", "events --tail 20", "events",
        "events --all-nodes", "events --timeline", "events --vm guest", "logs guest", "top nodes", "__complete start vm vm-0",
    ];

    /// <summary>What the overview of the web UI reads every 3 s.</summary>
    private static readonly string[] _polled =
        ["/v1/status", "/v1/nodes", "/v1/vms", "/v1/networks?all=true&each=true", "/v1/tasks", "/v1/backups", "/v1/usage?all=true"];

    public async Task RunAsync()
    {
        // The daemons forget their last measurement of the usage, and give unused memory back.
        await Task.Delay(TimeSpan.FromSeconds(16));
        meter.Note("memory of a daemon, MiB", await lab.Node.ResidentBytesAsync() / 1048576.0);
        await meter.ChangeAsync("kctl top, first call", () => lab.KctlAsync("top"));
        foreach (string command in _commands)
        {
            await meter.ReadAsync($"kctl {command}", () => lab.KctlAsync(command.Split(' ')));
        }

        await meter.ReadAsync("kctl backup list", () => lab.KctlAsync("backup", "list", "--from", lab.Chain));
        await meter.ReadAsync("kctl backup check", () => lab.KctlAsync("backup", "check", "--from", lab.Chain));
        await meter.ReadAsync("kctl apply, nothing changes", () => lab.KctlAsync("apply", "-f", lab.AllVms));
        using var api = new NodeApi(lab.Node.Socket, WideLab.Limit);
        await meter.ReadAsync("api: a VM of this node", () => api.VmAsync(WideLab.NameOf(0)));
        await meter.ReadAsync("api: a VM of another node", () => api.VmAsync(WideLab.NameOf(1)));
        await meter.ReadAsync("api: metrics", api.MetricsAsync);
        await OverHttpsAsync();
    }

    private async Task OverHttpsAsync()
    {
        ImmutableDictionary<string, string> remote = await lab.RemoteAsync(), local = [new("KCORE_SOCKET", lab.Node.Socket)];
        await meter.ReadAsync("socket: kctl version", () => lab.RunAsync(local, Binaries.Ctl, "version"));
        await meter.ReadAsync("https: kctl version", () => lab.RunAsync(remote, Binaries.Ctl, "version"));
        await meter.ReadAsync("https: kctl get vms", () => lab.RunAsync(remote, Binaries.Ctl, "get", "vms"));

        string[] tags = [.. _polled.Select(_ => "")];
        long bytes = 0;
        await meter.ReadAsync("web: one poll", PollAsync);
        await Task.Delay(TimeSpan.FromSeconds(3));
        await PollAsync();
        meter.Note("web: one poll, KiB", bytes / 1024.0);

        async Task PollAsync()
        {
            string[] words = [.. _polled.Zip(tags).SelectMany(request => WordsOf(request.First, request.Second))];
            string output = await lab.RunAsync(remote, ["curl", .. words[1..]]);
            string[][] answers = [.. output.Split('\n')[..^1].Select(line => line.Split(' '))];
            bytes = answers.SelectMany(answer => answer[..2]).Sum(size => long.Parse(size, CultureInfo.InvariantCulture));
            tags = [.. answers.Select(answer => answer[2])];
        }

        string[] WordsOf(string path, string tag) =>
        [
            "--next", "--silent", "--show-error", "--fail", "--insecure", "--noproxy", "*", "--compressed", "--output", "/dev/null",
            "--oauth2-bearer", remote["KCORE_TOKEN"], "--header", $"If-None-Match: {tag}",
            "--write-out", "%{size_header} %{size_download} %header{etag}\n", lab.Url + path,
        ];
    }
}
