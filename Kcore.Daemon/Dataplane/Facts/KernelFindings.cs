using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>Finds problems of this host's kernel configuration, and of the programs that serve its networks.</summary>
internal sealed class KernelFindings(
    DataplaneReports kernel, Published<ServiceStatus> services, Published<MeshStatus> mesh, Published<LanFailures> lans,
    CatalogHub catalog) : IFindingSource
{
    public IEnumerable<Finding> Findings
    {
        get
        {
            ReconcileStatus pass = kernel.Status.Current;
            return
            [
                .. pass.Error is { } error ? [OfFailedPass(error)] : Array.Empty<Finding>(),
                .. pass.Blocks.Select(OfBlock),
                .. kernel.Fights.Select(f => FindingKinds.ChangedBack.For(f.Object, f.ToString()) with { TextInCheck = f.ToString() }),
                .. from network in pass.Networks
                   where network.Value.Outage is not null
                   select NotWorking($"network {network.Key}", network.Value.Outage!, Remedy.ShowNetwork(network.Key)),
                .. Networks(pass, services.Current, mesh.Current),
                .. lans.Current.AppliedTo(pass).Networks.Where(n => n.Value.IsPending).Select(n => FindingKinds.NetworkPending.For(
                    n.Key, $"network {n.Key}: {n.Value.Failure}")),
                .. Spoofing(pass, [.. kernel.RecentDrops], catalog.Current.Current.View),
                .. pass.Advisories.Select(a => FindingKinds.HostAdvisory.For(a.Key, a.Cause).WithAdvice(a.Advice, ':')),
            ];
        }
    }

    private static Finding OfFailedPass(string error) =>
        FindingKinds.PassFailed.For($"the kernel cannot be configured: {error}", Remedy.ShowStatus) with { TextInCheck = error };

    /// <summary>Only <c>kctl doctor</c> lists the commands for all blocks, and those that change the stored configuration.</summary>
    private static Finding OfBlock(FirewallBlock block)
    {
        string? advice = block.Next switch
        {
            null => block.Remedy,
            _ when block.Next.Command == block.Remedy => null,
            _ => "the suggested command lasts only until the firewall is reloaded",
        };
        string name = $"{block.Traffic} {block.Bridge}".Trim();
        return FindingKinds.FirewallBlocks.For(name, block.Cause, block.Next).WithAdvice(advice) with
        {
            TextInCheck = block.ToString(),
        };
    }

    /// <param name="subject">The object of the key. If it concerns one network, it ends with the name of that network.</param>
    private static Finding NotWorking(string subject, string problem, Remedy? next = null) =>
        FindingKinds.NetworkNotWorking.For(subject, $"{subject}: {problem}", next);

    private static IEnumerable<Finding> Networks(ReconcileStatus pass, ServiceStatus services, MeshStatus mesh)
    {
        if (mesh.Failure is { } closed)
        {
            yield return NotWorking("encrypted networks", closed);
        }

        if (pass.Unrouted is { } unrouted)
        {
            yield return NotWorking("guests of other hosts are not reached", unrouted);
        }

        foreach ((string network, NetworkHealth health) in pass.Networks)
        {
            IEnumerable<string> shortfalls = health.Shortfalls.Where(shortfall => shortfall != health.Outage);
            foreach (string problem in health is { Failure: { } failure, IsPending: false } ? shortfalls.Prepend(failure) : shortfalls)
            {
                yield return NotWorking($"network {network}", problem);
            }

            foreach ((string nic, NicHealth state) in health.Nics)
            {
                // A NIC whose container has ended is not a problem of the node. The list of NICs shows it.
                if (state is { Failure: { } reason, IsGuestGone: false })
                {
                    yield return NotWorking($"NIC {nic} on {network}", reason);
                }
            }
        }

        foreach ((string network, string failure) in services.Dns.Concat(services.Dhcp.Select(d => KeyValuePair.Create(d.Key, d.Value.Failure!)).Where(d => d.Value is not null)))
        {
            yield return NotWorking($"network {network}", failure);
        }
    }

    /// <summary>A guest that sends such frames now loses them. Frames that were dropped earlier are only a warning.</summary>
    internal static IEnumerable<Finding> Spoofing(
        ReconcileStatus pass, HashSet<(string Device, DropReason Reason)> recent, CatalogView view) => pass.Drops.Select(drop =>
    {
        string count = $"NIC {drop.Nic} on {drop.Network}: {drop.Count.Packets} frames dropped ({drop.Reason.ToString().ToLowerInvariant()})";
        string nic = $"{drop.Network}/{drop.Nic}";
        FindingKind kind = KindOf(drop.Reason);
        if (!recent.Contains((drop.Device, drop.Reason)))
        {
            return kind.For(nic, count) with { Severity = Severity.Warning };
        }

        string text = $"NIC {drop.Nic} on {drop.Network} sends {SpoofingEvents.Describe(drop.Reason)}, and these frames are dropped";
        Finding finding = drop.Reason == DropReason.Node
            ? kind.For(nic, text, AllowSpoofing(drop, view)).WithAdvice("a router needs --allow-spoofing")
            : kind.For(nic, text);
        return finding with { TextInCheck = count };
    });

    /// <summary>Null for a NIC without a VM, which must be attached again.</summary>
    private static Remedy? AllowSpoofing(GuestDrop drop, CatalogView view)
    {
        NicFact? nic =
            view.Nics.Select(known => known.Fact).FirstOrDefault(known => known.Device == drop.Device && known.Name == drop.Nic);
        HostedVm? vm = nic is null ? null : view.Vms.FirstOrDefault(vm => vm.Fact.Attachments.Contains(nic.AttachmentId));
        return vm is null ? null : Remedy.Run($"kctl set vm {vm.Fact.Name} --network {DerivedNames.MacText(nic!.Mac)} --allow-spoofing");
    }

    private static FindingKind KindOf(DropReason reason) => reason switch
    {
        DropReason.Mac => FindingKinds.DroppedMac,
        DropReason.Address => FindingKinds.DroppedAddress,
        DropReason.Address6 => FindingKinds.DroppedAddress6,
        DropReason.Arp => FindingKinds.DroppedArp,
        DropReason.Neighbour => FindingKinds.DroppedNeighbour,
        DropReason.Node => FindingKinds.DroppedNodeAddress,
        DropReason.Dhcp => FindingKinds.DroppedDhcp,
        DropReason.Router => FindingKinds.DroppedRouter,
        _ => throw new ArgumentOutOfRangeException(nameof(reason)),
    };
}
