using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>The serial console of a VM, used through another node.</summary>
public sealed class ConsoleTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task The_shell_of_a_VM_answers_on_another_node_also_after_its_daemon_was_killed()
    {
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.C, "talker", VmNodes.Network, Nodes.Image);
        await Until.SeenAsync(VmTimes.Boot, "the log on another node has the end of the boot", async () =>
        {
            KctlResult log = await Nodes.B.KctlAsync("console", "vm", vm.Name, "--log");
            return log.Stdout.Contains(TestVm.ReadyLine, StringComparison.Ordinal) ? null : log.ToString();
        });

        await AnswersAsync(vm, 6, 7);
        await Nodes.C.KillAsync();
        Nodes.C.Start();
        await Nodes.C.AnswersAsync();
        await AnswersAsync(vm, 8, 9);

        (await Nodes.B.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow();
    }

    // The guest must calculate a product, because the console also echoes the input.
    private Task AnswersAsync(TestVm vm, int one, int other) => Until.SeenAsync(TimeSpan.FromSeconds(60), "the shell answers", async () =>
    {
        CommandResult said = await Command.RunAsync(
            Binaries.Ctl,
            ["console", "vm", vm.Name],
            new Dictionary<string, string>(StringComparer.Ordinal) { ["KCORE_SOCKET"] = Nodes.B.Socket },
            $"echo product=$(({one} * {other}))\n");
        return said.Stdout.Contains($"product={one * other}", StringComparison.Ordinal) ? null : said.ToString();
    });
}
