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

    public async Task<bool> IsAnsweredAsync(HomeNamespace home, TimeSpan limit, TimeProvider time, CancellationToken token)
    {
        using PortListeners<PortQuestion> port = new(home, limit / 100, time);
        await port.ReadAsync([this]);
        foreach ((_, PortListener socket, PhysicalAddress bridge) in port.Sockets)
        {
            Array.ForEach(AddressFrames.Questions(bridge, Mac, Address), question => socket.Send(question));
        }

        bool isAnswered = false;
        await TimeLimit.TryAsync(
            async limited =>
            {
                while (!isAnswered && !port.IsIncomplete)
                {
                    await Task.WhenAll(port.Pending).WaitAsync(limited);
                    isAnswered = (await port.ReadAsync([this])).GetValueOrDefault(this, []).Any(IsAnswer);
                }
            },
            limit,
            time,
            token);
        return isAnswered;
    }

    private bool IsAnswer(byte[] frame) => AddressFrames.Read(frame) == new AddressClaim(Address, IsInUse: true);
}
