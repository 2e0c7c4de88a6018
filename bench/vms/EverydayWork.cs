using System.Diagnostics;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Ordinary work without faults. Each round uses new names, and deletes all that it has created. One protected VM and its backup schedule
/// stay. A round waits for a run of this schedule, so it takes about a minute. The seed chooses the nodes and the order of the changes.
/// </summary>
internal sealed class EverydayWork(NodeLan lan, Random random)
{
    private const string Resident = "resident";
    private const int HttpsPort = 8443, KeptBackups = 2;
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    private readonly string _image = BootSector.WriteImage(Path.Combine(lan.Directory, "guest.raw"));

    public async Task PrepareAsync()
    {
        LanNode first = lan.Nodes[0];
        await RunAsync(first, $"set cluster --https {HttpsPort}");
        await RunAsync(first, $"create network {Resident} --type vxlan --gateway-ip 10.92.0.1/24 --wait --timeout 4m");
        await CreateVmAsync(first, Resident, Resident);
        await ProtectAsync(Resident, lan.Nodes[1]);
        await CreateScheduleAsync(lan.Nodes[2], Resident);
        foreach (LanNode node in lan.Nodes)
        {
            await Until.SeenAsync(Limit, $"{node.Name} serves HTTPS", async () =>
            {
                await FetchAsync(node, token: "", "/");
                return (await node.ClusterAsync()).Https is var https and not { IsShared: true, Problem: null } ? $"{https}" : null;
            });
        }
    }

    public async Task RoundAsync(int round)
    {
        (string vm, string network, string nic) = ($"vm{round}", $"net{round}", $"nic{round}");
        LanNode[] nodes = [.. lan.Nodes];
        random.Shuffle(nodes);
        DateTimeOffset due = await AdvanceScheduleAsync(nodes[0]);
        string token = (await new TokenClient(nodes[0].Socket).CreateAsync($"token{round}", "operator")).Token!;
        await RunAsync($"create network {network} --type vxlan --gateway-ip 10.93.{round % 256}.1/24 --dhcp --wait --timeout 4m");
        await RunAsync(nodes[1], $"create network nat{round} --gateway-ip 10.94.{round % 256}.1/24 --wait --timeout 4m");
        await RunAsync(nodes[1], $"attach nic tap{round} --network nat{round}");
        await Task.WhenAll(FollowAsync(nodes[0], token, "events --follow --tail 100", vm), CreateVmAsync(nodes[0], vm, network));
        Guest guest = await lan.AttachAsync(nodes[2], network, nic);
        await RunAsync($"create group group{round} --member {vm} --member {nic} --allow any:443");
        await RunAsync($"publish {20000 + round}:{nic}:443");
        await RunAsync($"move vm {vm} --to {nodes[1].Name}");
        await ProtectAsync(vm, nodes[2]);
        await ChangeAsync(vm, nodes[2]);
        foreach (LanNode node in nodes)
        {
            await LookAsync(node, token, vm);
        }

        await BackUpAndDeleteAsync(vm);
        await lan.DetachAsync(guest);
        await RunAsync(nodes[1], $"detach nic tap{round} --network nat{round}");
        await RunAsync(nodes[1], $"delete network nat{round}");
        await RunAsync($"delete group group{round}");
        await RunAsync($"delete token token{round}");
        await Until.SeenAsync(Limit, $"{network} has no NICs", async () =>
            await nodes[0].NicsAsync(network) is [var left, ..] ? $"{left}" : null);
        await RunAsync($"delete network {network}");
        await ScheduleHasRunAsync(due);
        await Until.SeenAsync(Limit, "the cluster has no problem", async () =>
            await nodes[0].KctlAsync("status") is { ExitCode: not 0 } status ? $"{status}" : null);
    }

    private async Task ChangeAsync(string vm, LanNode replica)
    {
        string[][] changes =
        [
            [$"restart vm {vm} --force"],
            [$"stop vm {vm} --force", $"start vm {vm}"],
            [$"move vm {vm} --to {replica.Name}"],
            [$"snapshot vm {vm} --name of-{vm}", $"delete snapshot {vm}/of-{vm}"],
        ];
        random.Shuffle(changes);
        foreach (string[] commands in changes)
        {
            foreach (string command in commands)
            {
                await RunAsync(command);
            }

            await IsProtectedAsync(vm);
        }
    }

    /// <summary>Reads what the web UI and a monitoring system read.</summary>
    private async Task LookAsync(LanNode node, string token, string vm)
    {
        await FetchAsync(node, token, "/", "/metrics", Routes.Status, Routes.Vms, $"{Routes.Vms}/{vm}", Routes.Tasks, Routes.Backups);
        await RunAsync(node, "events --all-nodes --tail 20");
        await FollowAsync(node, token, $"console vm {vm}", TestVm.ReadyLine);
        await FollowAsync(node, token, $"console vm {Resident}", TestVm.ReadyLine);
    }

    private async Task BackUpAndDeleteAsync(string vm)
    {
        await CreateScheduleAsync(AnyNode(), vm);
        await RunAsync($"backup vm {vm} --schedule {vm} --wait");
        await RunAsync($"restore vm {vm} --schedule {vm} --as {vm}-clone");
        await RunAsync($"delete vm {vm} {vm}-clone --force");
        await RunAsync($"backup delete {vm} --all --schedule {vm}");
        await RunAsync($"delete schedule {vm}");
    }

    private async Task CreateVmAsync(LanNode node, string vm, string network)
    {
        await RunAsync(node, $"create vm {vm} --network {network} --image {_image} --firmware bios --cpus 1 --memory 160M --disk 17M");
        await Until.SeenAsync(Limit, $"{vm} has booted", async () =>
            $"{await node.KctlAsync("logs", vm)}" is var log && log.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : log);
    }

    private async Task ProtectAsync(string vm, LanNode replica)
    {
        await RunAsync($"set vm {vm} --protect true --copy-on {replica.Name}");
        await IsProtectedAsync(vm);
    }

    private Task<TimeSpan> IsProtectedAsync(string name) => Until.SeenAsync(Limit, $"{name} runs with a complete replica", async () =>
        await lan.Nodes[0].VmAsync(name) is var vm and not { Summary.State: "Running", Copy.IsComplete: true }
            ? $"{vm.Summary}, {vm.Copy}"
            : null);

    /// <summary>Creates a schedule with the name of its VM. Its time is half a day away.</summary>
    private Task CreateScheduleAsync(LanNode node, string vm) => RunAsync(
        node,
        $"create schedule {vm} --vm {vm} --to {Directory.CreateDirectory(Path.Combine(lan.Directory, "backups", vm)).FullName} --new "
            + $"--at {TimeProvider.System.GetUtcNow().AddHours(12):HH:mm} --time-zone UTC --keep-last {KeptBackups} --check");

    /// <summary>Sets the lasting schedule to the next minute, because a schedule prunes only at its own times.</summary>
    private async Task<DateTimeOffset> AdvanceScheduleAsync(LanNode node)
    {
        DateTimeOffset due;
        do
        {
            due = DateTimeOffset.FromUnixTimeSeconds(((TimeProvider.System.GetUtcNow().ToUnixTimeSeconds() / 60) + 1) * 60);
            await RunAsync(node, $"set schedule {Resident} --at {due:HH:mm}");
        }
        while (TimeProvider.System.GetUtcNow() >= due);
        return due;
    }

    private async Task ScheduleHasRunAsync(DateTimeOffset due)
    {
        await Until.SeenAsync(Limit, $"the only schedule has made the backup of {due:HH:mm}, and has pruned", async () =>
        {
            VmBackups[] all = [.. (await lan.Nodes[0].SchedulesAsync()).SelectMany(schedule => schedule.Vms)];
            return all is [{ Backups: <= KeptBackups, Failure: null } vm] && vm.Latest >= due ? null : string.Join<VmBackups>(", ", all);
        });
        await Until.SeenAsync(Limit, "all tasks have ended", async () =>
            (await lan.Nodes[0].TasksAsync()).FirstOrDefault(task => task.EndedAt is null)?.ToString());
    }

    /// <summary>Reads a stream by HTTPS until it has a text. Then kills the client, so that the servers have to clean up.</summary>
    private async Task FollowAsync(LanNode node, string token, string command, string text)
    {
        Dictionary<string, string> variables = new(StringComparer.Ordinal)
        {
            ["KCORE_HOST"] = UrlOf(node),
            ["KCORE_TOKEN"] = token,
            ["KCORE_PIN"] = (await node.ClusterAsync()).Https!.Pin!,
        };
        using var limit = new CancellationTokenSource(Limit);
        using Process client = Command.Start("ip", ["netns", "exec", lan.Switch, Binaries.Ctl, .. command.Split(' ')], variables);
        await using CancellationTokenRegistration late = limit.Token.Register(client.Kill);
        while (await client.StandardOutput.ReadLineAsync() is { } line)
        {
            if (line.Contains(text, StringComparison.Ordinal))
            {
                client.Kill();
                return;
            }
        }

        throw new IOException($"kctl {command} on {node.Name} has not printed '{text}': {await client.StandardError.ReadToEndAsync()}");
    }

    private async Task FetchAsync(LanNode node, string token, params string[] paths) => (await Command.RunAsync(
        "ip",
        [
            "netns", "exec", lan.Switch, "curl", "-fsSk", "--fail-early", "--noproxy", "*", "--header", $"Authorization: Bearer {token}",
            .. paths.SelectMany(path => (string[])["--output", "/dev/null", UrlOf(node) + path]),
        ],
        limit: Limit)).OrThrow();

    private static string UrlOf(LanNode node) => $"https://{node.Address}:{HttpsPort}";

    private LanNode AnyNode() => lan.Nodes[random.Next(lan.Nodes.Count)];

    private Task RunAsync(string command) => RunAsync(AnyNode(), command);

    /// <summary>Waits until all nodes have the same catalog, because another node may have run the previous command.</summary>
    private async Task RunAsync(LanNode node, string command)
    {
        await NodeLan.OneClusterAsync(lan.Nodes, Limit);
        (await node.KctlAsync(command.Split(' '), Limit)).OrThrow();
    }
}
