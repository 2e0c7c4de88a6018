using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Programs;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>
/// Ends the TCP connections of an address that this node has advertised and that the device has lost. They would otherwise hang until
/// their timeout, and a VM would go on without its replica meanwhile.
/// </summary>
internal sealed class StaleConnections(HomeNamespace home, TimeProvider time)
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(5);

    private readonly HashSet<IPAddress> _advertised = [];

    /// <param name="device">Null if the device was removed.</param>
    /// <exception cref="IOException"><c>ss</c> cannot be started, or hangs.</exception>
    public async Task EndAsync(Underlay host, MeshIntent? device, CancellationToken token)
    {
        foreach (IPAddress lost in _advertised.Where(address => !Has(address)).ToArray())
        {
            _advertised.Remove(lost);
            var run = new ProgramRun("ss", ["--kill", "--tcp", "--numeric", "src", lost.ToString()], _limit, time)
            {
                Start = process => home.Run(() => ProgramPath.Start(process)),
            };
            await run.ReadAsync(token);
        }

        if (host.IsInMesh && !MeshAddresses.IsTemporary(host.NodeAddress) && Has(host.NodeAddress))
        {
            _advertised.Add(host.NodeAddress);
        }

        bool Has(IPAddress address) => device?.Further.Prepend(device.Address).Contains(address) == true;
    }
}
