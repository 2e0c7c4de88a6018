using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Ui;

/// <summary>The steps that tests with real nodes and a browser in their LAN have in common.</summary>
internal static class WebCluster
{
    public const string Password = "correct horse battery";

    private const int Port = 8443;

    public static string AddressOf(LanNode node) => $"https://{node.Address}:{Port}/";

    /// <summary>Switches HTTPS on, opens the link that the command prints, and sets the password of the first admin.</summary>
    public static async Task<Browser> EnterAsync(NodeLan lan)
    {
        string printed = (await lan.Nodes[0].KctlAsync("set", "cluster", "--https", $"{Port}")).OrThrow().Stdout;
        string link = Assert.Single(printed.Split(' ', '\n'), word => word.StartsWith($"{AddressOf(lan.Nodes[0])}login#", StringComparison.Ordinal));
        await ServesAsync(lan.Nodes);
        Browser page = await Browser.OpenInAsync(lan, link);
        try
        {
            await page.FillAsync(("password", Password));
            await page.PressAsync("Set password");
            await page.SeesAsync($"admin via {lan.Nodes[0].Name}", ".sidebar");
            return page;
        }
        catch
        {
            await page.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits until all nodes serve the web UI with the same certificate. A change of the certificate could end a request.</summary>
    private static Task ServesAsync(IReadOnlyList<LanNode> nodes) => Until.SeenAsync(ProtectedCluster.WaitTimeout, "all nodes serve the web UI", async () =>
    {
        foreach (LanNode node in nodes)
        {
            if ((await node.ClusterAsync()).Https is var https and not { IsShared: true, Problem: null })
            {
                return $"{node.Name}: {https}";
            }

            (await Netns.ExecAsync(node.Namespace, "curl", "-fsSk", "--noproxy", "*", "--max-time", "20", AddressOf(node))).OrThrow();
        }

        return null;
    });
}
