using System.Net.Sockets;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Conntrack;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;
using Kcore.Netlink.Tap;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// Applies the steps of a plan to the kernel. Consecutive steps that are route messages are sent as one batch. A failed step does not stop the others. The
/// caller compares the state again afterwards in any case.
/// </summary>
internal sealed class StepExecutor(HomeNamespace home, RouteSocket socket, SysctlFiles sysctls, UplinkJournal uplinks, RulesetReader rulesets, NetworkdPorts? networkd = null)
{
    /// <summary>The largest number of device deletions in one batch. Each one holds the kernel's network lock for tens of milliseconds.</summary>
    private const int DeletesPerSend = 20;

    /// <summary>The largest interface index. Remembered, because the observed state of a few NICs does not contain the other devices. Null before the first step.</summary>
    private int? _lastIndex;

    /// <param name="unwritten">
    /// Wanted nftables tables that the kernel may not have. Guests whose rules are missing get no port, because they would accept every connection.
    /// </param>
    public async Task<List<StepResult>> ApplyAsync(
        DataplanePlan plan, ObservedState observed, CancellationToken cancellationToken, NftTables? unwritten = null)
    {
        List<StepResult> results = [];
        RouteMessages pending = new(observed.Indexes, Math.Max(_lastIndex ??= socket.DumpLinks().Max(l => l.Index), observed.Indexes.Values.DefaultIfEmpty().Max()));
        foreach (DataplaneStep step in plan.Steps)
        {
            cancellationToken.ThrowIfCancellationRequested();
            switch (step)
            {
                case var _ when MakesPort(step) && GroupFilter.Closed.Any(s => unwritten?.Elements.GetValueOrDefault(s)?.Contains(step.Device) == true):
                    results.Add(new StepResult(step, "the rules of its port could not be written"));
                    break;
                case DataplaneStep.WriteSysctl or DataplaneStep.RestoreSysctl or DataplaneStep.ReplaceNft or DataplaneStep.ForgetFlows
                    or DataplaneStep.Enslave or DataplaneStep.RaiseCard or DataplaneStep.ReleaseUplink
                    or DataplaneStep.ConfigureGuest or DataplaneStep.CreateLink { Link: Link.Tap or Link.Veth }
                    or DataplaneStep.ChangeLink { From: null }:
                case DataplaneStep.ChangeLink { From: Link.Tap from, To: Link.Tap to } when from.Owner != to.Owner:
                    Flush(pending, results);
                    results.Add(new StepResult(step, await ApplyAloneAsync(step, pending, cancellationToken)));
                    unwritten = step is DataplaneStep.ReplaceNft nft ? (results[^1].Error is null ? null : nft.Tables) : unwritten;
                    break;
                default:
                    if (pending.Deletes == DeletesPerSend)
                    {
                        Flush(pending, results);
                    }

                    if (pending.Add(step) is { } impossible)
                    {
                        results.Add(new StepResult(step, impossible));
                    }

                    break;
            }
        }

        Flush(pending, results);
        _lastIndex = pending.LastIndex;
        return results;
    }

    private static bool MakesPort(DataplaneStep step) =>
        step is DataplaneStep.CreateLink || (step is DataplaneStep.ChangeLink change && change.From?.Master != change.To.Master);

    /// <summary>Keeps systemd-networkd from releasing the cards that an earlier daemon made bridge ports.</summary>
    public void KeepPorts()
    {
        foreach (string device in networkd is null ? [] : uplinks.Before.Keys)
        {
            if (socket.FindLink(device) is { } link)
            {
                networkd!.Keep(device, link.Index);
            }
        }
    }

    /// <summary>Clears the records of the host's previous configuration. Called if the host has been reconfigured since Kcore changed it.</summary>
    public void ForgetHost()
    {
        sysctls.ForgetAll();
        uplinks.Clear();
    }

    private void Flush(RouteMessages pending, List<StepResult> results)
    {
        if (pending.IsEmpty)
        {
            return;
        }

        BatchResult outcome = socket.Execute(pending.Batch);
        results.AddRange(pending.Results(outcome));
        pending.Clear();
    }

    /// <summary>Applies a single step. Returns the error, or null if it succeeded.</summary>
    private async Task<string?> ApplyAloneAsync(DataplaneStep step, RouteMessages names, CancellationToken cancellationToken)
    {
        try
        {
            switch (step)
            {
                case DataplaneStep.WriteSysctl s:
                    sysctls.Write(s.Sysctl);
                    return null;
                case DataplaneStep.RestoreSysctl s:
                    sysctls.Restore(s.Path);
                    return null;
                case DataplaneStep.ReplaceNft s:
                    await rulesets.ReplaceAsync(s.Tables, s.Observed, cancellationToken);
                    return null;
                case DataplaneStep.ForgetFlows s:
                    return home.Run(() => Forget(s));
                case DataplaneStep.Enslave s:
                    uplinks.Remember(s.Device, s.WasUp);
                    networkd?.Keep(s.Device, s.Index);
                    return Change(s.Index, new LinkChange { Master = names.IndexOf(s.Port.Bridge), Up = true });
                case DataplaneStep.RaiseCard s:
                    uplinks.Remember(s.Name, false);
                    return Change(s.Index, new LinkChange { Up = true });
                case DataplaneStep.ReleaseUplink s:
                    return Release(s);
                case DataplaneStep.ConfigureGuest s:
                    GuestWriter.Configure(s.Guest, s.Faults, names.IndexOf(s.Guest.HostDevice));
                    return null;
                case DataplaneStep.CreateLink { Link: Link.Veth veth, Guest: { } guest }:
                    return CreatePair(veth, guest, names);
                case DataplaneStep.CreateLink { Link: Link.Tap tap }:
                    return MarkTap(tap, names);
                case DataplaneStep.ChangeLink { To: Link.Tap tap }:
                    return MarkTap(tap, names);
                default:
                    throw new InvalidOperationException($"step {step.GetType().Name} cannot be applied individually");
            }
        }
        catch (Exception e) when (e is NetlinkException or DataplaneException or IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    private static string? Forget(DataplaneStep.ForgetFlows step)
    {
        foreach (IGrouping<AddressFamily, UdpForward> family in step.Changes.GroupBy(c => c.External.AddressFamily))
        {
            ILookup<int, UdpForward> byPort = family.ToLookup(c => c.External.Port);
            UdpFlows.Delete(family.Key, flow => byPort[flow.Destination.Port].Concat(byPort[flow.SeenSource.Port]).Any(c => c.IsStale(flow)));
        }

        return null;
    }

    private string? Change(int index, LinkChange change)
    {
        RouteBatch batch = new();
        batch.ChangeLink(index, change);
        return socket.Execute(batch).ErrorOf(0)?.ToString();
    }

    /// <summary>Releases a device of the host. The record is deleted last, so that the release is repeated after a crash.</summary>
    private string? Release(DataplaneStep.ReleaseUplink step)
    {
        LinkChange change = new() { Master = step.Port ? 0 : null, Up = step.Lower ? false : null };
        string? error = step.Index is { } index && change != new LinkChange() ? Change(index, change) : null;
        if (error is null)
        {
            networkd?.Release(step.Name);
            if (!step.CarriesVlan)
            {
                uplinks.Forget(step.Name);
            }
        }

        return error;
    }

    /// <summary>
    /// Creates a TAP device, or opens the existing one if no other program has it open (otherwise the kernel returns EBUSY), and marks it. If the daemon dies
    /// before marking it, the next pass adopts the device.
    /// </summary>
    private string? MarkTap(Link.Tap tap, RouteMessages names)
    {
        uint owner = tap.Owner ?? Link.Tap.Root;
        home.Run(() =>
        {
            ForkLock.Hold(() => TapDevice.Create(tap.Name, owner, tap.IsMultiQueue));
            return true;
        });
        LinkInfo? made = socket.FindLink(tap.Name);
        if (made is null)
        {
            return $"the TAP {tap.Name} was deleted while it was being created";
        }

        // A device with several queues admits further programs in the moment before it has its owner.
        if (made.TapOwner != owner || (made.IsMultiQueue && made.IsTapOpen))
        {
            return $"another program has opened the TAP {tap.Name}, so it is not connected";
        }

        names.Learn(tap.Name, made.Index);
        RouteBatch batch = new();
        batch.ChangeLink(made.Index, new LinkChange
        {
            Mtu = tap.Mtu,
            Group = KcoreMark.LinkGroup,
            Master = names.IndexOf(tap.Master!),
            Alias = tap.Alias,
            Up = tap.Up,
        });
        return socket.Execute(batch).ErrorOf(0)?.ToString();
    }

    private string? CreatePair(Link.Veth veth, GuestInterface guest, RouteMessages names)
    {
        using NetworkNamespace ns = GuestNamespace.Open(guest.NamespacePath, guest.NamespaceIdentity);
        int index = names.Reserve();
        RouteBatch batch = new();
        batch.CreateVeth(new VethSpec
        {
            Name = veth.Name,
            Index = index,
            Master = names.IndexOf(veth.Master!),
            Mtu = veth.Mtu,
            Up = veth.Up,
            PeerName = guest.Name,
            PeerMac = guest.Mac,
            PeerMtu = guest.Mtu,
            PeerNamespace = ns,
        });
        batch.ChangeLink(index, new LinkChange { Alias = veth.Alias });
        BatchResult outcome = socket.Execute(batch);
        if (outcome.ErrorOf(0) is { } error)
        {
            return error.ToString();
        }

        names.Learn(veth.Name, index);
        return outcome.ErrorOf(1)?.ToString();
    }
}
