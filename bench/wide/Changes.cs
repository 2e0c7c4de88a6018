using Kcore.TestKit.Lan;

namespace Kcore.Bench.Wide;

/// <summary>The rows that change something. Each part leaves the cluster as it has found it.</summary>
internal sealed class Changes(WideLab lab, Meter meter)
{
    private const string Guest = WideLab.Guest;

    private string Other => lab.Nodes[1].Name;

    public async Task RunAsync(Size size)
    {
        await PairAsync("create network new --type vxlan --gateway-ip 10.99.0.1/24 --wait", "delete network new");
        await PairAsync("attach nic new --network net0", "detach nic new --network net0");
        await PairAsync("create group new --member vm-* --allow any:22", "delete group new");
        await PairAsync($"attach disk {Guest} --size 1 --name d{size.Vms}", $"detach disk {Guest} d{size.Vms}");
        await PairAsync($"clone vm {Guest} clone --stopped", "delete vm clone");
        await PairAsync($"snapshot vm {Guest} --name s", $"delete snapshot {Guest}/s");
        await PairAsync($"stop vm {Guest}", $"start vm {Guest} --wait");
        await PairAsync($"move vm vm-000 --to {Other}", $"move vm vm-000 --to {lab.Node.Name}");
        await PairAsync($"move vm {Guest} --to {Other}", $"move vm {Guest} --to {lab.Node.Name}");
        await (meter.Wants("kctl create vm") ? CreateAsync() : Task.CompletedTask);
        await (meter.Wants("kctl backup vm") ? BackUpAsync(size) : Task.CompletedTask);
        await (meter.Wants("kctl failover vm") ? FailOverAsync() : Task.CompletedTask);
        await (meter.Wants("kctl node drain") ? DrainAsync(size) : Task.CompletedTask);
        await (meter.Wants("join:") ? JoinAsync(size) : Task.CompletedTask);
    }

    /// <summary>Polls often, because the time until the condition holds is the figure.</summary>
    private static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var limit = new CancellationTokenSource(WideLab.Limit);
        while (!await condition())
        {
            await Task.Delay(TimeSpan.FromMilliseconds(20), limit.Token);
        }
    }

    private async Task PairAsync(string change, string undo)
    {
        if (meter.Wants(change) || meter.Wants(undo))
        {
            await StepAsync(change);
            await StepAsync(undo);
        }
    }

    private Task StepAsync(string command) =>
        meter.ChangeAsync("kctl " + string.Join(' ', command.Split(' ').Take(5)), () => lab.KctlAsync(command.Split(' ')));

    private async Task CreateAsync()
    {
        await meter.ChangeAsync("kctl create vm --stopped", () => lab.KctlAsync([.. lab.CreateWords("off"), "--stopped"]));
        await meter.ChangeAsync("kctl create vm --wait", () => lab.KctlAsync([.. lab.CreateWords("on"), "--wait"]));
        await StepAsync("delete vm off on --force");
    }

    private async Task BackUpAsync(Size size)
    {
        string[] some = [.. Enumerable.Range(0, 21).Select(WideLab.NameOf)];
        await meter.ChangeAsync("kctl backup vm, incremental", () => lab.KctlAsync("backup", "vm", Guest, "--to", lab.Chain));
        await meter.ChangeAsync(
            "kctl backup vm, stopped VMs, each",
            () => lab.KctlAsync(["backup", "vm", .. some, "--to", lab.Folder($"many{size.Vms}"), "--new"]),
            some.Length);
        await meter.ChangeAsync(
            "kctl restore vm", () => lab.KctlAsync("restore", "vm", Guest, "--from", lab.Chain, "--as", "back", "--stopped"));
        await lab.KctlAsync("delete", "vm", "back");
    }

    private async Task FailOverAsync()
    {
        await lab.KctlAsync("set", "vm", Guest, "--protect", "--replica-on", Other);
        await ProtectedAsync();
        await meter.ChangeAsync("kctl failover vm, until it runs", () => lab.KctlAsync("failover", "vm", Guest));
        await meter.ChangeAsync("kctl failover vm, then until it is protected", ProtectedAsync);
        await lab.KctlAsync("move", "vm", Guest, "--to", lab.Node.Name);
        await lab.KctlAsync("set", "vm", Guest, "--protect=false");

        Task ProtectedAsync() =>
            UntilAsync(async () => (await lab.Node.VmsAsync()).Any(vm => vm is { Name: Guest, Protected: true }));
    }

    private async Task DrainAsync(Size size)
    {
        string node = lab.Nodes[2].Name;
        await meter.ChangeAsync("kctl node drain --move, each VM", () => lab.KctlAsync("node", "drain", node, "--move"), size.Vms / 3);
        await lab.KctlAsync("node", "drain", node, "--undo", "--move");
    }

    private async Task JoinAsync(Size size)
    {
        LanNode node = lab.TakeSpare();
        await meter.ChangeAsync("join: a new daemon starts", () =>
        {
            node.Start(new DaemonSettings { SharedKey = false });
            return node.AnswersAsync();
        });
        await meter.ChangeAsync("join: until it has all networks", async () =>
        {
            await node.JoinAsync(lab.Node);
            await UntilAsync(async () =>
                (await Netns.ExecAsync(node.Namespace, "ip", "route")).Stdout.Split(".0.0/22").Length > size.Networks);
        });
        await meter.ChangeAsync("join: kctl node leave", async () => (await node.KctlAsync(["node", "leave"], WideLab.Limit)).OrThrow());
        await node.TerminateAsync();
    }
}
