using System.Globalization;
using System.Text;
using Kcore.Contracts;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Vms;

/// <summary>A test on the shared nodes. The last lines of the daemons' logs are shown when it fails.</summary>
[Collection(VmNodes.Name)]
public abstract class VmTest(VmNodes nodes, ITestOutputHelper output) : IAsyncLifetime
{
    private const int Lines = 60;

    protected VmNodes Nodes { get; } = nodes;

    protected ITestOutputHelper Output { get; } = output;

    /// <summary>Prepares the shared nodes. This is not done in <see cref="InitializeAsync"/>, because a test cannot be skipped there.</summary>
    protected Task ReadyAsync() => Nodes.ReadyAsync();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        foreach (LanNode node in Nodes.Nodes)
        {
            Output.WriteLine($"--- {node.Name}\n{node.LogTail(Lines)}");
        }

        try
        {
            // Tests delete their VMs at their end, so these are the ones of a failed test.
            foreach (VmSummary vm in Nodes.Nodes.FirstOrDefault(n => n.IsRunning) is { } asked ? (await asked.VmsAsync()).Where(v => v.Name != VmNodes.Shared) : [])
            {
                Output.WriteLine($"--- VM {vm.Name}\n{await StateAsync(vm.Name, Nodes.Nodes.Single(n => n.Name == vm.Node))}");
            }
        }
        catch (Exception e)
        {
            Output.WriteLine($"The VMs that are left cannot be shown: {e.Message}");
        }

        await Nodes.ThrowIfCrashedAsync();
    }

    /// <summary>Returns what tells a hanging guest from one that is cut off.</summary>
    private static async Task<string> StateAsync(string vm, LanNode node)
    {
        StringBuilder state = new();
        foreach (int pid in await node.HypervisorsAsync(vm))
        {
            TimeSpan before = await LanNode.ProcessorTimeAsync(pid);
            await Task.Delay(TimeSpan.FromSeconds(1));
            state.AppendLine(CultureInfo.InvariantCulture, $"Process {pid} used {(await LanNode.ProcessorTimeAsync(pid) - before).TotalMilliseconds:0} ms of processor time in a second");
        }

        foreach (string[] words in (string[][])[["describe", "vm", vm], ["plan"], ["console", "vm", vm, "--log"]])
        {
            KctlResult said = await node.KctlAsync(words);
            state.AppendLine(CultureInfo.InvariantCulture, $"kctl {string.Join(' ', words)}: exit code {said.ExitCode}").AppendJoin('\n', $"{said.Stdout}{said.Stderr}".Split('\n').TakeLast(Lines)).AppendLine();
        }

        return state.Append((await Netns.ExecAsync(node.Namespace, "ip", "-s", "link")).Stdout).ToString();
    }
}
