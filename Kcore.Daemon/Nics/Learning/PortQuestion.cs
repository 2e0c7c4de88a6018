using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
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
    /// <summary>A guest that is short of CPU time answers late.</summary>
    private static readonly TimeSpan SlowGuest = TimeSpan.FromSeconds(2);

    public FrameFilter Filter() => FrameFilter.Addresses(Mac, null, null);

    public async Task<bool> IsAnsweredAsync(HomeNamespace home, TimeSpan limit, TimeProvider time, CancellationToken token) =>
        await AskAsync([Address], home, limit, time, token) is not null;

    /// <summary>
    /// Returns <see cref="Address"/> if the guest has it. Otherwise returns its address in the same /24 of IPv4, or null.
    /// </summary>
    public async Task<IPAddress?> FindUsedAsync(HomeNamespace home, TimeProvider time, CancellationToken token)
    {
        IPAddress? own = await AskAsync([Address], home, SlowGuest, time, token);
        if (own is not null || Address.AddressFamily != AddressFamily.InterNetwork)
        {
            return own;
        }

        byte[] prefix = Address.GetAddressBytes()[..3];
        IPAddress[] nearby = [.. Enumerable.Range(1, 254).Select(last => new IPAddress([.. prefix, (byte)last]))];
        return await AskAsync(nearby, home, SlowGuest, time, token);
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
