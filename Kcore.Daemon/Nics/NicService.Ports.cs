using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Nics;

// NICs whose devices are created by a program that does not know its guests' names when it needs their addresses, such as Docker.
internal sealed partial class NicService
{
    private static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Returns the identity of a port of the network's bridge (<see cref="GuestPort.IdentityOf"/>).</summary>
    private async Task<string> PortAsync(string device, Network network, CancellationToken token)
    {
        string bridge = LocalIntents.BridgeOf(network);

        // The data plane has seen the device of a NIC before. Do not wait for one that is gone.
        bool isNew = table.Current.Current.All.All(r => r.Device != device);
        ReconcileStatus seen = isNew
            ? await kernel.Status.WhenAsync(s => Find(s) is not null, DeviceTimeout, time, token)
            : kernel.Status.Current;
        return Find(seen) ?? throw Errors.Precondition(
            $"device {device} is not a port of {bridge} on node {self.Name}", Remedy.Run($"ip link set {device} master {bridge}"));

        // The data plane lists the ports that are not NICs yet.
        string? Find(ReconcileStatus state) =>
            state.GuestPorts.FirstOrDefault(p => p.Device == device && p.Bridge == bridge)?.Identity
            ?? table.Current.Current.On(network.Uid).FirstOrDefault(r => r.Device == device && state.Of(r) is { IsGuestGone: false })?.Port;
    }

    /// <summary>If the requested address is reserved, the reservation tells for which guest.</summary>
    private static NicRequest WithReservedName(NicRequest request, Network network, CatalogSnapshot now)
    {
        LeaseFact? reserved = request.Address is not { } address
            ? null
            : now.View.Leases.Values.FirstOrDefault(l => l.IsReserved && l.Network == network.Uid && l.Address.Equals(address));
        return reserved is null ? request : request with { Name = reserved.NicName };
    }

    /// <summary>
    /// Returns the NIC that still has the requested name, although its device is gone. It remains if a container ends while kcored does not run. Its successor would get
    /// another name.
    /// </summary>
    /// <param name="port">The identity of the requested device.</param>
    internal static AttachmentRecord? Predecessor(NicRequest request, string port, NetworkUid network, AttachmentSet set, ReconcileStatus kernel) =>
        set.Find(network, request.Name) is { Port: not null, Rest: not null, Keep: false } named && named.Port != port && kernel.Of(named) is { IsGuestGone: true } ? named : null;

    /// <summary>
    /// Returns the NIC that the request continues, with its address and MAC: the one of the same device, whose name is now known, or one of the same
    /// program whose guest has ended. So a container that restarts usually keeps its address, also without a quorum. Null for a new NIC.
    /// </summary>
    /// <param name="port">The identity of the requested device.</param>
    /// <param name="kernel">Shows which devices are gone.</param>
    internal static AttachmentRecord? Continued(
        NicRequest request, string port, NetworkUid network, AttachmentSet set, ReconcileStatus kernel)
    {
        AttachmentRecord? before = set.On(network).FirstOrDefault(r => r.Port == port)
            ?? set.All
                .Where(r => r.Network == network && r is { Port: not null, Rest: not null, Address: not null })
                .Where(r => request.Mac is null || request.Mac.Equals(r.Mac))
                .Where(r => r.IsResting || (!r.Releasing && kernel.Of(r) is { IsGuestGone: true }))
                .Where(r => request.Address is { } address ? address.Equals(r.Address) : r is { Wanted: null, Keep: false })
                .Where(set.CanReturn)
                .OrderByDescending(r => r.Owner == request.Owner)
                .FirstOrDefault();
        return before is null ? null : before with
        {
            Releasing = false,
            Name = request.Name,
            Device = request.Device!,
            Port = port,
            Vlans = before.Port == port ? before.Vlans : default,
            Wanted = request.Address ?? before.Wanted,
            Rest = request.Rest,
            Owner = request.Owner,
            Aliases = request.Aliases,
        };
    }

    /// <summary>A program that detaches the NIC of its guest has just deleted the device. Waits until the data plane has noticed.</summary>
    private async Task EndedAsync(string name, string network, CancellationToken token)
    {
        AttachmentRecord? nic = table.Current.Current.Wanted.FirstOrDefault(r => r.Name == name && r.NetworkName == network);
        if (nic is { Port: not null, Rest: not null })
        {
            await kernel.Status.WhenAsync(s => s.Of(nic) is not { IsGuestGone: false }, EndTimeout, time, token);
        }
    }
}
