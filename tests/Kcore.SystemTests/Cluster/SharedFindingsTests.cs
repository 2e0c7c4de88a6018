using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Cluster;

public sealed class SharedFindingsTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_disk_without_a_free_byte_is_shown_on_another_node_until_it_has_space_again() => OwnLan.OnAsync(2, output, async lan =>
    {
        LanNode a = lan.Nodes[0], b = lan.Nodes[1];
        await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=256M,mode=0700", "data", Directory.CreateDirectory(b.DataDirectory).FullName);
        try
        {
            a.Start();
            await a.AnswersAsync();
            b.Start();
            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
            string filler = Path.Combine(b.DataDirectory, "filler"), text = $"node {b.Name}: the disk of {b.DataDirectory} is ";

            await Command.RunAsync("dd", ["if=/dev/zero", $"of={filler}", "bs=1M", "count=256"]);

            string shown = $"the data directory is full on node {b.Name}\n    The disk of {b.DataDirectory} is full";
            await Until.SeenAsync("the other node names the disk", async () => await a.KctlAsync("status") is var status
                && status.ExitCode == 9 && status.Stdout.Contains(shown, StringComparison.Ordinal) ? null : status.ToString());
            FindingInfo full = Assert.Single((await a.StatusAsync()).Findings!.Value, f => f.Text.StartsWith(text, StringComparison.Ordinal));
            Assert.Equal((b.Name, $"ssh root@{b.Address} df"), (full.Node, full.Next));
            string metrics = await Command.OutputAsync("curl", "-sS", "--unix-socket", a.Socket, "http://kcore/metrics");
            Assert.Contains("kcore_findings{check=\"log\",severity=\"failure\"}", metrics, StringComparison.Ordinal);

            File.Delete(filler);

            await Until.SeenAsync("all is well again", async () => await a.KctlAsync("status") is { ExitCode: not 0 } bad ? bad.ToString() : null);
        }
        finally
        {
            await b.KillAsync();
            await Command.OutputAsync("umount", "--lazy", b.DataDirectory);
        }
    });
}
