using Kcore.TestKit.Lan;

namespace Kcore.TestKit.Faults;

/// <summary>A cluster with three voters in which every node is a <see cref="PowerCutHost"/>.</summary>
public sealed class PowerCutSite : IAsyncDisposable
{
    private readonly List<PowerCutHost> _hosts = [];

    private PowerCutSite(NodeLan lan) => Lan = lan;

    public NodeLan Lan { get; }

    public IReadOnlyList<PowerCutHost> Hosts => _hosts;

    /// <param name="nodes">Three or four.</param>
    /// <param name="daemon">Path of the program.</param>
    public static async Task<PowerCutSite> StartAsync(int nodes, string daemon)
    {
        PowerCutSite site = new(await NodeLan.CreateAsync(nodes));
        try
        {
            foreach (LanNode node in site.Lan.Nodes)
            {
                site._hosts.Add(await PowerCutHost.CreateAsync(node));
                site._hosts[^1].Start(daemon);
            }

            await FaultCourse.VotersAsync(site.Lan, 3);
            return site;
        }
        catch
        {
            await site.DisposeAsync();
            throw;
        }
    }

    public PowerCutHost HostOf(LanNode node) => _hosts.Single(host => host.Node == node);

    /// <summary>Cuts the power of the switch and of all hosts. All of them stay off.</summary>
    /// <returns>Whether every host has lost an unflushed write.</returns>
    public async Task<bool> CutPowerAsync()
    {
        // Stop all daemons in the same moment, so that none reacts to the failure of another one or catches up with its flushes.
        _hosts.ForEach(host => host.Node.Pause());
        await Lan.FailAsync();
        return (await Task.WhenAll(_hosts.Select(host => host.CutPowerAsync()))).All(hasLost => hasLost);
    }

    /// <summary>Returns the last lines of the logs of all daemons.</summary>
    public string LogTails(int lines) => string.Join('\n', Lan.Nodes.Select(node => $"--- {node.Name}\n{node.LogTail(lines)}"));

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.DisposeAsync().AsTask()));
        await Lan.DisposeAsync();
    }
}
