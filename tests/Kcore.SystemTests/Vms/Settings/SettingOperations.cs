using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Vms.ProtectedCluster;
using static Kcore.SystemTests.Vms.Settings.Operation;

namespace Kcore.SystemTests.Vms.Settings;

/// <summary>Runs each <see cref="Operation"/> once, in their order.</summary>
internal sealed partial class SettingOperations(SettingScene scene) : IAsyncDisposable
{
    private const string Copy = "copy";

    private NodeLan? _newCluster;

    private ProtectedCluster Cluster => scene.Cluster;

    private string Name => scene.Name;

    /// <summary>Returns the VM that must have the settings after an operation.</summary>
    public string ResultOf(Operation operation) => operation is Clone or CloneSnapshot or RestoreAsCopy ? Copy : Name;

    /// <summary>Brings the VM into the state that an operation needs.</summary>
    public async Task PrepareAsync(Operation operation)
    {
        switch (operation)
        {
            // The operations before this one refuse a VM with high availability.
            case Rollback:
                await scene.KctlAsync($"set vm {Name} --replica-on {Cluster.B.Name}");
                break;

            // The guest is a boot sector, and would release no device in the operations before this one.
            case Clone:
                await scene.KctlAsync($"start vm {Name}");
                break;
        }

        await SettleAsync();
    }

    /// <returns>What the user is told: the output of the commands, and the status or the events after a failover.</returns>
    public async Task<string> RunAsync(Operation operation)
    {
        string output = await (operation switch
        {
            Rename => RenameAsync("orders"),
            MoveVmToStorage => scene.KctlAsync($"move vm {Name} --storage fast"),
            Rollback => scene.KctlAsync($"rollback vm {Name}/early"),
            RestoreInPlace => scene.KctlAsync($"restore vm {Name} --from {scene.EarlyBackups} --replace"),
            RestoreDisk => AllAsync($"restore disk {Name} --from {scene.EarlyBackups}", $"detach disk {Name} restored"),
            ReattachDisk => AllAsync($"detach disk {Name} films", $"attach disk {Name} --from {Name}-films"),
            ReattachNics => AllAsync([.. Reattach(SettingScene.Overlay), .. Reattach(SettingScene.Lan)]),
            Clone => scene.KctlAsync($"clone vm {Name} {Copy}"),
            CloneSnapshot => scene.KctlAsync($"clone vm {Name}/early {Copy}"),
            RestoreAsCopy => RestoreAsync($"--as {Copy}", () => Task.FromResult("")),
            MoveDisk => scene.KctlAsync($"move disk {Name} films --storage slow"),
            Migrate => MigrateAsync(Cluster.C),
            Failover => FailOverAsync(),
            PowerCutAndReturn => CutPowerAndReturnAsync(),
            RestoreDeleted => RestoreAsync($"--target-node {Cluster.B.Name}", () => scene.KctlAsync($"delete vm {Name} --force")),
            RestoreUnderOldName => RestoreAsync($"--target-node {Cluster.B.Name}", DeleteUnderOtherNameAsync),
            RestoreFromDeadNode => RestoreAsync($"--owner-is-off --target-node {Cluster.A.Name}", LoseNodeAsync),
            RestoreInNewCluster => RestoreInNewClusterAsync(),
            _ => throw new ArgumentOutOfRangeException(nameof(operation)),
        });
        await SettleAsync();
        return output;

        string[] Reattach(string network) => [$"detach nic --vm {Name} --network {network}", $"attach nic --vm {Name} --network {network}"];
    }

    /// <summary>Gives the VM the settings again that an operation has changed. Runs the commands that its output suggests.</summary>
    public async Task UndoAsync(Operation operation, string output)
    {
        switch (operation)
        {
            case Clone or CloneSnapshot or RestoreAsCopy:
                await scene.KctlAsync($"delete vm {Copy} --force");
                return;
            case ReattachNics:
                foreach (Match advice in NicAdvice().Matches(output))
                {
                    await scene.KctlAsync($"detach nic --vm {Name} --network {advice.Groups["network"].Value}");

                    // The manifest attaches a NIC with a PCI address.
                    bool needsManifest = scene.IsImported && advice.Groups["network"].Value == SettingScene.Lan;
                    await AllAsync(needsManifest ? [] : advice.Value.Split(", then kctl "));
                }

                break;
            case Failover:
                await AllAsync(MoveAdvice().Match(output).Value, $"set vm {Name} --replica-on {Cluster.C.Name}");
                break;
            case PowerCutAndReturn:
                await scene.KctlAsync($"set vm {Name} --replica-on {Cluster.C.Name}");
                break;
            case Rename or MoveVmToStorage or RestoreDisk or ReattachDisk or MoveDisk or Migrate or RestoreInNewCluster:
                return;
        }

        // The advice for the NICs must be enough.
        await (operation == ReattachNics && !scene.IsImported ? Task.CompletedTask : scene.SetAllAsync());
    }

    public async ValueTask DisposeAsync()
    {
        await using NodeLan? ended = _newCluster;
    }

    [GeneratedRegex(@"(?<=kctl )move disk \S+ films --storage \w+", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex MoveAdvice();

    [GeneratedRegex(@"(?<=kctl )attach nic --vm \S+ --network (?<network>\S+).*", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex NicAdvice();

    /// <summary>Waits for the replica. With fewer than three nodes, the VM cannot be protected.</summary>
    private async Task SettleAsync()
    {
        if (Cluster.B.IsRunning && (await scene.Owner.VmAsync(Name)).Spec!.Protect == true)
        {
            await ProtectedAsync(scene.Owner, Name);
        }
    }

    private async Task<string> AllAsync(params string[] commands)
    {
        List<string> outputs = [];
        foreach (string command in commands)
        {
            outputs.Add(await scene.KctlAsync(command));
        }

        return string.Concat(outputs);
    }

    private async Task<string> RenameAsync(string name)
    {
        string output = await scene.KctlAsync($"rename vm {Name} {name}");
        scene.Name = name;
        return output;
    }

    private async Task<string> MigrateAsync(LanNode target)
    {
        string output = await scene.KctlAsync($"move vm {Name} --to {target.Name}");
        scene.Owner = target;
        return output;
    }

    /// <summary>The replica is from before <see cref="MoveDisk"/>.</summary>
    private async Task<string> FailOverAsync()
    {
        string output = await scene.KctlAsync($"failover vm {Name}");
        scene.Owner = Cluster.B;
        await SettleAsync();
        return output + (await Cluster.B.KctlAsync("status")).Stdout;
    }

    private async Task<string> CutPowerAndReturnAsync()
    {
        long known = await Cluster.C.LastEventAsync();
        await Cluster.PowerOffAsync(Cluster.B, Name);
        scene.Owner = Cluster.C;
        await IsAsync(Cluster.C, Name, "Running");
        string events = await EventsAsync(known);
        await Cluster.Lan.HealAsync();
        Cluster.B.Start();
        await SettleAsync();
        return events + await MigrateAsync(Cluster.B);
    }

    private async Task<string> EventsAsync(long after) => string.Join('\n', (await scene.Owner.EventsAsync(after)).Select(e => e.Message));

    /// <param name="meanwhile">Runs after the backup.</param>
    private async Task<string> RestoreAsync(string flags, Func<Task<string>> meanwhile)
    {
        string directory = Directory.CreateDirectory(Path.Combine(Cluster.Lan.Directory, Path.GetRandomFileName())).FullName;
        await scene.KctlAsync($"backup vm {Name} --to {directory} --new");
        return await meanwhile() + await scene.KctlAsync($"restore vm {Name} --from {directory} {flags}");
    }

    private async Task<string> DeleteUnderOtherNameAsync()
    {
        await AllAsync($"set vm {Name} --protect=false", $"stop vm {Name} --force");
        await Until.SeenAsync(WaitTimeout, "the replica is gone", async () => (await scene.Owner.VmAsync(Name)).Copy?.ToString());
        await scene.KctlAsync($"rename vm {Name} gone");
        return await scene.KctlAsync("delete vm gone");
    }

    /// <summary>The VM loses its high availability after the backup, because it would fail over.</summary>
    private async Task<string> LoseNodeAsync()
    {
        await scene.KctlAsync($"set vm {Name} --protect=false");
        await Cluster.PowerOffAsync(Cluster.B, Name);
        scene.Owner = Cluster.A;
        await Until.SeenAsync(WaitTimeout, "the node of the VM is known to be dead", async () =>
            (await Cluster.A.VmsAsync()).Single(vm => vm.Name == Name) is { State: not "Unknown" } vm ? vm.State : null);
        return "";
    }

    /// <summary>The new cluster has one node, which lacks the storage of the data disk.</summary>
    private async Task<string> RestoreInNewClusterAsync()
    {
        string directory = Directory.CreateDirectory(Path.Combine(Cluster.Lan.Directory, "all")).FullName;
        await scene.KctlAsync($"backup vm --all --to {directory} --new");
        _newCluster = await NodeLan.CreateAsync(1);
        scene.Owner = _newCluster.Nodes[0];
        await _newCluster.AddCardAsync(scene.Owner, "eth1");
        SettingScene.Start(scene.Owner, "fast");
        await NodeLan.OneClusterAsync(_newCluster.Nodes, WaitTimeout);
        return await scene.KctlAsync($"restore vm --all --from {directory}");
    }
}
