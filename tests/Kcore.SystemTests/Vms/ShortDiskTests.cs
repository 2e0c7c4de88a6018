using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>The file of a protected VM becomes shorter than its disk.</summary>
public sealed class ShortDiskTests(ITestOutputHelper output)
{
    private const string Vm = "db", Text = "the books";

    [Fact]
    public Task The_replica_of_a_short_disk_continues_the_VM_or_is_kept_and_no_return_is_a_crash() => RunAsync(output, async cluster =>
    {
        (LanNode a, LanNode b) = (cluster.A, cluster.B);
        await cluster.CreateAsync(Vm, "--stopped");
        await cluster.WriteProtectedAsync(Vm, Text);
        string size = $"{new FileInfo(DiskOf(a, Vm)).Length}";
        (await a.KctlAsync("start", "vm", Vm)).OrThrow();
        await IsAsync(a, Vm, "Running");
        await ProtectedAsync(a, Vm);

        // A new address waits through the live migration, and the failover applies it.
        (await a.KctlAsync("set", "vm", Vm, "--ip", "10.92.0.77")).OrThrow();
        (await a.KctlAsync("move", "vm", Vm, "--to", b.Name)).OrThrow();
        await ProtectedAsync(b, Vm);
        Assert.Equal("10.92.0.77", (await b.VmAsync(Vm)).Nics[0].NextAddress);

        await Command.OutputAsync("truncate", "-s", "1M", DiskOf(b, Vm));
        await IsAsync(b, Vm, "Paused");
        await StatusSaysAsync(b, $"kctl failover vm {Vm}");
        string[] refused =
        [
            $"set vm {Vm} --disk 20G", $"set vm {Vm} --copy-on {cluster.C.Name}",
            $"attach disk {Vm} --size 8M", $"move vm {Vm} --to {a.Name}",
        ];
        foreach (string command in refused)
        {
            Assert.Contains($"Next: kctl failover vm {Vm}", (await b.KctlAsync(command.Split(' '))).Stderr, StringComparison.Ordinal);
        }

        (await b.KctlAsync("failover", "vm", Vm)).OrThrow();
        await IsAsync(a, Vm, "Running");
        await ProtectedAsync(a, Vm);
        Assert.Equal("10.92.0.77", (await a.VmAsync(Vm)).Summary.Address);
        Assert.Equal((Text, Text), (TextIn(DiskOf(a, Vm)), TextIn(DiskOf(b, Vm))));
        Assert.All(
            [await a.KctlAsync("get", "events"), await b.KctlAsync("get", "events")],
            events => Assert.DoesNotContain("has crashed", events.OrThrow().Stdout, StringComparison.Ordinal));

        // This time, the user continues with what is left.
        await Command.OutputAsync("truncate", "-s", "1M", DiskOf(a, Vm));
        await IsAsync(a, Vm, "Paused");
        (await a.KctlAsync("stop", "vm", Vm, "--force")).OrThrow();
        await Command.OutputAsync("truncate", "-s", size, DiskOf(a, Vm));
        await UntilAsync("the replica is kept", () => KeptOn(b).Contains(Text, StringComparer.Ordinal));
        await ProtectedAsync(a, Vm);
    });
}
