using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Lab;

/// <summary>Runs a test on its own LAN, and writes the last log lines of the daemons to the test output.</summary>
internal static class OwnLan
{
    public static async Task OnAsync(int nodes, ITestOutputHelper output, Func<NodeLan, Task> test)
    {
        Requires.Kernel();
        await using NodeLan lan = await NodeLan.CreateAsync(nodes);
        try
        {
            await test(lan);
        }
        finally
        {
            foreach (LanNode node in lan.Nodes)
            {
                output.WriteLine($"--- {node.Name}\n{node.LogTail(60)}");
            }
        }
    }
}
