using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>
/// Finds VLANs that carry nothing, usually because the port of the switch does not pass them. If a nat network has a router, this router must answer ARP
/// requests. In all other VLANs, any received packet counts.
/// </summary>
internal sealed class VlanProber(Published<IntendedState> intended, HomeNamespace home, TimeProvider time, ILogger logger)
    : HostReconciler("the check of the VLANs", time, logger, _pace)
{
    /// <summary>The number of probes in a row after which a VLAN is reported.</summary>
    internal const int SilentProbes = 3;

    /// <summary>The largest number of frames that are read after one probe.</summary>
    private const int FramesMax = 4096;

    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _wait = TimeSpan.FromSeconds(1);

    // Each possible finding, with the number of probes in a row that it was true for.
    private ImmutableDictionary<Finding, int> _silent = ImmutableDictionary<Finding, int>.Empty;

    public override IEnumerable<Finding> Findings =>
        base.Findings.Concat(Volatile.Read(ref _silent).Where(s => s.Value >= SilentProbes).Select(s => s.Key).OrderBy(f => f.Text, StringComparer.Ordinal));

    /// <summary>Probes the VLANs of the networks once.</summary>
    internal async Task ProbeAsync(IEnumerable<LocalNetworkIntent> networks, CancellationToken token)
    {
        Finding?[] found = await Task.WhenAll(networks.Where(n => n is { Vlan: not null, Conflict: null }).Select(n => ProbeAsync(n, n.Vlan!, token)));
        Volatile.Write(ref _silent, found.OfType<Finding>().ToImmutableDictionary(f => f, f => Math.Min(_silent.GetValueOrDefault(f) + 1, SilentProbes)));
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        // A change of the intent starts no probe, because it changes with every guest.
        await ProbeAsync(intended.Current.Intent?.Locals ?? [], token);
        read.Within(_pace);
    }

    /// <summary>Returns null if the VLAN carries something. Also if its device is missing or down, which the data plane reports.</summary>
    private async Task<Finding?> ProbeAsync(LocalNetworkIntent network, VlanIntent vlan, CancellationToken token)
    {
        using RouteSocket route = home.OpenRoute();
        IPAddress? router = network.Nat?.Router?.Address;
        if (route.FindLink(vlan.Device) is not { IsUp: true, Mac: { } mac } link || (router is null && route.CountReceived(link.Index) != 0))
        {
            return null;
        }

        try
        {
            using ArpSocket socket = home.Run(() => ArpSocket.Open(link.Index));
            if ((router ?? vlan.Gateway) is { } asked)
            {
                socket.Send(ArpFrame.Request(mac, vlan.Address ?? IPAddress.Any, asked));
                await Task.Delay(_wait, Time, token);
            }

            if (router is null ? route.CountReceived(link.Index) != 0 : HasFrameOf(router, socket))
            {
                return null;
            }
        }
        catch (NetlinkException) when (route.FindLink(link.Index)?.Flags.HasFlag(LinkFlags.LowerUp) != true)
        {
            // The device has no carrier, or it was deleted in the meantime. The next probe shows which.
        }

        string cause =
            link.Flags.HasFlag(LinkFlags.LowerUp) ? $"the switch must pass VLAN {vlan.Id} to {vlan.Parent} with its tag" : $"{vlan.Parent} has no link";
        string silence = router is null
            ? $"VLAN {vlan.Id} carries nothing: {vlan.Device} has never received a packet"
            : $"router {router} in VLAN {vlan.Id} does not answer";

        // A VLAN without a router may have no other machine yet.
        return FindingKinds.VlanSilent.For(
            network.Name, $"network {network.Name}: {silence}; {cause}", Remedy.ShowNetwork(network.Name)) with
        {
            Severity = router is null ? Severity.Warning : Severity.Failure,
        };
    }

    private static bool HasFrameOf(IPAddress router, ArpSocket socket)
    {
        Span<byte> frame = stackalloc byte[64];
        for (int count = 0; count < FramesMax && socket.Receive(frame) is > 0 and int length; count++)
        {
            if (router.Equals(ArpFrame.SenderOf(frame[..length])?.Address))
            {
                return true;
            }
        }

        return false;
    }
}
