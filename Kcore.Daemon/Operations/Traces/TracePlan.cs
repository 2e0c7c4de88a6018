using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using static Kcore.Contracts.TraceStep;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The steps of a trace that the catalog decides. Pure.</summary>
/// <param name="Path">Null if the last step has failed, so that no probe is needed.</param>
internal sealed record TracePlan(ImmutableArray<TraceStep> Steps, TracePath? Path)
{
    /// <exception cref="RefusedException">InvalidArgument: neither end is in the cluster.</exception>
    public static TracePlan Of(TraceRequest request, CatalogSnapshot now)
    {
        TraceEnds ends = new(now, request.IsIpv6);
        TraceEnd[] sources = ends.Of(request.From), targets = ends.Of(request.To);
        if (sources.Length == 0 || targets.Length == 0)
        {
            return new TracePlan([Unknown(sources.Length == 0 ? request.From : request.To, ends, now)], null);
        }

        (TraceEnd from, TraceEnd to) = sources.SelectMany(_ => targets, (source, target) => (source, target)).MinBy(Distance);
        if (from.Host is null && to.Node is null)
        {
            throw Errors.Invalid(
                $"neither {from.Name} nor {to.Name} is a guest or a node", Remedy.ListNics, "one end must be in the cluster");
        }

        if (from.Guest is not null && from.Guest == to.Guest)
        {
            throw Errors.Invalid($"both ends are {from.Name}, and packets to itself do not leave a guest", Remedy.ListNics);
        }

        bool canForward = to is { IsNode: true, Address: not null } && !request.Port.IsPing;
        (TraceEnd last, TracedPort lastPort) = (canForward ? ends.Behind(to, request.Port) : null) ?? (to, request.Port);
        if (last != to && to.Address!.Equals(ClusterAddress.Of(now.View)) && from is { Node: not null, Guest: null or { IsInLan: false } })
        {
            // Every server translates the ports of this address itself, so the packets do not visit the node that has it.
            to = now.IsWitness(from.Node.Value) ? to : to with { Name = "the address of the cluster", Node = from.Node };
        }

        TracePath path = new(from, to, request.Port, last, lastPort) { Router = request.IsIpv6 ? null : RouterOf(from, to, now) };
        ImmutableArray<TraceStep> steps = [.. StepsOf(path, request.IsIpv6, now).UpToFailure()];
        return new TracePlan(steps, steps[^1].Result == Failed ? null : path);
    }

    /// <summary>A guest in another subnet than the hosts, as in a VLAN, sends to its own gateway.</summary>
    private static IPAddress? RouterOf(TraceEnd from, TraceEnd to, CatalogSnapshot now)
    {
        if (from.Guest is not { IsInLan: true } || to.Guest is not { IsInLan: false })
        {
            return null;
        }

        IPAddress? host = now.View.Nodes.GetValueOrDefault(to.Node!.Value)?.HostAddress;
        NetworkSpec lan = from.Guest.Network.Spec;
        return host is not null && (!lan.HasGateway || lan.Subnet.Contains(host)) ? host : null;
    }

    /// <summary>A guest can have several NICs, and each node has its own nat networks and gateways. The nearest pair is meant.</summary>
    private static (bool, bool, bool, bool) Distance((TraceEnd From, TraceEnd To) pair) => (
        pair.From.Guest is null || pair.From.Guest.Network.Uid != pair.To.Guest?.Network.Uid,
        pair.To.Guest is not null && IsClosed(pair.From, pair.To),
        pair.From.Host != pair.To.Node,
        pair.From.Guest?.Nic.Name != pair.From.Name && pair.From.Guest is not null);

    private static TraceStep Unknown(GivenEnd given, TraceEnds ends, CatalogSnapshot now)
    {
        if (given.Address is not null)
        {
            string network = ends.AssignerOf(given.Address)!.Name;
            return new("name", Failed, $"no guest of network {network} has the address {given.Address}", Remedy.ListNicsOn(network));
        }

        HostedVm? vm = now.View.Vms.FirstOrDefault(vm => vm.Fact.Name.Equals(given.Text, StringComparison.OrdinalIgnoreCase));
        string outside = given.Text.Contains('.', StringComparison.Ordinal) ? "; a machine outside needs its address" : "";
        return vm is null
            ? new("name", Failed, $"no guest and no node is called '{given.Text}'{outside}", Remedy.ListNics)
            : new("name", Failed, $"the VM {vm.Fact.Name} has no NIC", Remedy.ShowVm(vm.Fact.Name));
    }

    private static IEnumerable<TraceStep> StepsOf(TracePath path, bool isIpv6, CatalogSnapshot now)
    {
        yield return Identity(path.From, isIpv6, isSource: true, now);
        yield return Identity(path.To, isIpv6, isSource: false, now);
        if (path.IsForwarded)
        {
            string text = $"{path.Port} of {path.To.Name} leads to {path.LastPort} of {path.Last.Name}";
            yield return new TraceStep("forward", Ok, text).On(path.To.Node, now);
            yield return Identity(path.Last, isIpv6, isSource: false, now);
        }

        foreach (TraceEnd end in new[] { path.From, path.Last }.Where(end => end.Guest is not null))
        {
            TraceStep? unready = Unready(end.Name, end.Guest!);
            if (unready is not null)
            {
                yield return unready.On(end.Node, now);
            }
        }

        if (IsClosed(path.From, path.To))
        {
            yield return Closed(path, now);
        }

        Network? local = now.View.LocalNetworks.FirstOrDefault(n => n.Spec.IsTranslated && n.Spec.Gateway.Equals(path.To.Address));
        if (local is not null && path.To.IsNode && path.From.Node != path.To.Node)
        {
            string text = $"{path.To.Address} is the gateway of the nat network {local.Name}, which exists only inside {path.To.Name}";
            yield return new TraceStep("network", Failed, text, Remedy.ShowNetwork(local.Name));
        }
    }

    private static TraceStep Identity(TraceEnd end, bool isIpv6, bool isSource, CatalogSnapshot now)
    {
        string family = isIpv6 ? "IPv6 address" : "address";
        TraceStep step = end switch
        {
            { PodNode: { } node } => new("name", Ok, $"{end.Name} is in the subnet of the pods of node {now.NameOf(node)}"),
            { Node: null } => new("name", Ok, $"{end.Name} is the address of no guest and no node"),
            { Guest: null } when isSource => new("name", Ok, $"the source is {end.Name} itself"),
            { Guest: null, Address: null } =>
                new("name", Failed, $"the cluster does not know the {family} of {end.Name}, so give it", Remedy.Run("ip -6 address")),
            { Guest: null } => new("name", Ok, $"the target is {end.Name}, at {end.Address}"),
            { Address: null } => Unready(end.Name, end.Guest) ?? new(
                "name", Failed, $"{end.Name} has no known {family} in network {end.Guest.Network.Name}",
                Remedy.ShowNic(end.Guest.Nic.Name, end.Guest.Network.Name)),
            _ => new("name", Ok, $"{end.Name} has {end.Address} in network {end.Guest.Network.Name} on node {now.NameOf(end.Node.Value)}"),
        };
        return step.On(end.Node, now);
    }

    private static TraceStep? Unready(string name, TracedGuest guest) => guest switch
    {
        { Vm.State: VmState.Stopped } => new("nic", Failed, $"the VM {name} is stopped", Remedy.Start(name)),
        { Vm.State: not (VmState.Running or VmState.Moving or VmState.Stopping) } =>
            new("nic", Failed, $"the VM {name} is not running, its state is {guest.Vm.State}", Remedy.ShowVm(name)),
        { Nic.State: not ObjectState.Ready } => new(
            "nic", Failed, $"the NIC of {name} is not ready: {guest.Nic.Reason ?? guest.Nic.State.ToString()}",
            Remedy.ShowNic(guest.Nic.Name, guest.Network.Name)),
        _ => null,
    };

    /// <summary>
    /// True if the types of the networks forbid the connection. The hosts have no route for it, so a probe would leave by the default
    /// route.
    /// </summary>
    private static bool IsClosed(TraceEnd from, TraceEnd to)
    {
        if (to.Guest is null || to.Guest.IsInLan || from.Guest?.Network.Uid == to.Guest.Network.Uid
            || (from.IsNode && from.Node == to.Node))
        {
            return false;
        }

        bool isIsolated = to.Guest.Network.Spec.Isolated || from.Guest?.Network.Spec.Isolated == true;
        return isIsolated || (to.Guest.Network.Spec.IsTranslated && from.Host != to.Node);
    }

    private static TraceStep Closed(TracePath path, CatalogSnapshot now)
    {
        TracedGuest target = path.To.Guest!;
        Network? isolated = new[] { target.Network, path.From.Guest?.Network }.FirstOrDefault(network => network?.Spec.Isolated == true);
        if (isolated is not null)
        {
            string text =
                $"network {isolated.Name} is isolated, so its guests and those of other networks and hosts do not reach each other";
            return new("network", Failed, text, Remedy.ShowNetwork(isolated.Name));
        }

        string node = now.NameOf(path.To.Node!.Value), network = target.Network.Name;
        string rule = $"{path.Port.Number}:{target.Nic.Name}:{path.Port.Number}{(path.Port.IsUdp ? "/udp" : "")}";
        Remedy next = path.Port.IsPing
            ? Remedy.ShowNetwork(network)
            : Remedy.Run($"kctl set network {network} --publish {rule} --target-node {node}");
        return new TraceStep(
            "network", Failed, $"others reach the nat network {network} only through forwarded ports of node {node}", next)
        {
            Node = node,
        };
    }
}
