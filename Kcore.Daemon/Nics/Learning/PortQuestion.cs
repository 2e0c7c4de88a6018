using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Nics.Learning;

/// <summary>
/// Asks a guest at its own port whether it has an address. A ping would need a route, and any computer that has got the lease of the guest
/// would answer it.
/// </summary>
internal sealed record PortQuestion(string Device, PhysicalAddress Mac, IPAddress Address) : IListenedPort
{
    public FrameFilter Filter() => FrameFilter.Addresses(Mac, null, null);

    public async Task<bool> IsAnsweredAsync(HomeNamespace home, TimeSpan limit, TimeProvider time, CancellationToken token) =>
        await AskAsync([Address], home, limit, time, token) is not null;

    /// <summary>Returns an address of the same /24 that the guest has, or null. Only for IPv4.</summary>
    public Task<IPAddress?> FindNearbyAsync(HomeNamespace home, TimeSpan limit, TimeProvider time, CancellationToken token)
    {
        byte[] prefix = Address.GetAddressBytes()[..3];
        return AskAsync([.. Enumerable.Range(1, 254).Select(last => new IPAddress([.. prefix, (byte)last]))], home, limit, time, token);
    }

    private async Task<IPAddress?> AskAsync(
        IPAddress[] asked, HomeNamespace home, TimeSpan limit, TimeProvider time, CancellationToken token)
    {
        using PortListeners<PortQuestion> port = new(home, limit / 100, time);
        await port.ReadAsync([this]);
        foreach ((_, PortListener socket, PhysicalAddress bridge) in port.Sockets)
        {
            foreach (byte[] question in asked.SelectMany(address => AddressFrames.Questions(bridge, Mac, address)))
            {
                socket.Send(question);
            }
        }

        IPAddress? found = null;
        await TimeLimit.TryAsync(
            async limited =>
            {
                while (found is null && !port.IsIncomplete)
                {
                    await Task.WhenAll(port.Pending).WaitAsync(limited);
                    found = (await port.ReadAsync([this])).GetValueOrDefault(this, []).Select(frame => AddressFrames.Read(frame))
                        .FirstOrDefault(claim => claim is { IsInUse: true } && asked.Contains(claim.Address))?.Address;
                }
            },
            limit,
            time,
            token);
        return found;
    }
}
