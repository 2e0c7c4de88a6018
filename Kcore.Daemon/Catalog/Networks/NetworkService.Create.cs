using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

// Creates networks, and changes existing ones to match a request.
internal sealed partial class NetworkService
{
    /// <summary>What a request means for the present catalog.</summary>
    /// <param name="Spec">The new specification. Null if nothing changes.</param>
    /// <param name="Existing">The network that is changed; null if the request creates one.</param>
    /// <param name="Place">The name of the node that the answer names.</param>
    /// <param name="Changes">The changed fields.</param>
    private sealed record Decision(string Name, NodeId? Home, NetworkSpec? Spec, Network? Existing, string Place, ImmutableArray<string> Changes)
    {
        /// <summary>True if a new overlay has the default encryption of the cluster.</summary>
        public bool IsEncryptionLeftOpen { get; init; }

        public ChangeReceipt Receipt(bool isDry) => new(
            Spec is null ? "unchanged" : (Changes.IsEmpty, isDry) switch
            {
                (true, false) => "created",
                (true, true) => "would create",
                (false, false) => "updated",
                (false, true) => "would update",
            },
            "Network",
            Name,
            Place)
        {
            Changes = Changes.IsEmpty ? null : Changes,
        };
    }

    /// <param name="updates">Change an existing network to match the request. Otherwise a difference is an error.</param>
    public async Task<ChangeReceipt> CreateAsync(CreateNetworkRequest request, bool updates, CancellationToken token)
    {
        await HearTheOthersAsync(request, token);
        using Turn turn = await Turn.TakeAsync(_turn, token);
        return await ApplyAsync(request, updates, token);
    }

    /// <summary>Creates or changes a network. The caller has the turn.</summary>
    private async Task<ChangeReceipt> ApplyAsync(CreateNetworkRequest request, bool updates, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Decision decision = Decide(request, updates, now);
        if (decision.Spec is { } spec)
        {
            await ClaimAsync(decision.Name, decision.Home, decision.Existing?.Uid ?? new NetworkUid(Uid.NewRandom()), spec, decision.Existing?.Created, now.View, token);
            events.Add(
                decision.Existing is null ? EventTypes.NetworkCreated : EventTypes.NetworkChanged,
                decision.Existing is not { } before ? $"network '{decision.Name}' created" : $"network '{decision.Name}' changed: " + ChangeText.Between(
                    Described(before.Spec), Described(spec), ApiJson.Default.CreateNetworkRequest),
                (decision.Home ?? self.Id).ToString(),
                decision.Name,
                ("type", spec.TypeName),
                ("cidr", spec.HasGateway ? spec.Subnet.ToString() : ""));
        }

        return ReceiptOf(decision, isDry: false, now);

        CreateNetworkRequest Described(NetworkSpec of) => RequestOf(decision.Name, of, null, now);
    }

    private static ChangeReceipt ReceiptOf(Decision decision, bool isDry, CatalogSnapshot now) => decision.Receipt(isDry) with
    {
        Warnings = WarningsOf(decision, now),
        Unmatched = GuestPattern.Unmatched(
            (decision.Spec?.Ports.Rules ?? []).Except(decision.Existing?.Spec.Ports.Rules ?? []).Select(r => r.Nic).OfType<string>(),
            decision.Existing is { Uid: var uid }
                ? now.View.NicsOf(uid).Select(n => n.Fact.Name).Concat(now.View.FloatingOf(uid).Select(f => f.Address.ToString()))
                : [],
            StringComparer.Ordinal.Equals),
    };

    /// <summary>Makes the same checks as <see cref="CreateAsync"/> and changes nothing. Each request is checked as if those before it had been executed.</summary>
    public async Task<ImmutableArray<ChangeReceipt>> TryAsync(ImmutableArray<CreateNetworkRequest> requests, bool updates, CancellationToken token)
    {
        ImmutableArray<ChangeReceipt>.Builder receipts = ImmutableArray.CreateBuilder<ChangeReceipt>();
        CatalogSnapshot now = catalog.Current.Current;
        foreach (CreateNetworkRequest request in requests)
        {
            Decision decision;
            try
            {
                await HearTheOthersAsync(request, token);
                decision = Decide(request, updates, now);
            }
            catch (RefusedException e) when (requests.Length > 1)
            {
                // The caller must know which of the requests is meant.
                throw new RefusedException(e.Problem with { Object = $"network/{request.Name}" });
            }

            if (cluster.State.Current.Phase != ClusterPhase.Member)
            {
                throw new NoClusterException();
            }

            receipts.Add(ReceiptOf(decision, isDry: true, now));
            now = decision.Spec is { } spec ? now with { View = After(decision, spec, now.View) } : now;
        }

        return receipts.DrainToImmutable();
    }

    /// <summary>
    /// Returns the networks as they would be after a decision. The view is not built again from all facts, because that would take quadratic time for a file of
    /// many networks.
    /// </summary>
    private CatalogView After(Decision decision, NetworkSpec spec, CatalogView view)
    {
        Network network = decision.Existing is { } known
            ? known with { Spec = spec }
            : new Network(decision.Name, new NetworkUid(Uid.NewRandom()), spec, default, self.Id, null, []) { Home = decision.Home };
        return network.Home is null
            ? view with { Networks = view.Networks.SetItem(network.Name, network) }
            : view with { LocalNetworks = [.. view.LocalNetworks.Where(n => n.Uid != network.Uid), network] };
    }

    /// <summary>If a new overlay leaves its encryption to the cluster, waits until this node knows the setting of the cluster.</summary>
    private async Task HearTheOthersAsync(CreateNetworkRequest request, CancellationToken token)
    {
        // Such a request is refused later, with a free subnet, or is for a network without encryption.
        if (string.IsNullOrWhiteSpace(request.GatewayIp))
        {
            return;
        }

        (string name, NetworkSpec spec) = NetworkRequest.Check(request);
        if (LeavesEncryptionOpen(request, spec) && !catalog.Current.Current.View.Networks.ContainsKey(name))
        {
            await HearTheOthersAsync(token);
        }
    }

    private static bool LeavesEncryptionOpen(CreateNetworkRequest request, NetworkSpec spec) => spec.Type == NetworkType.Vxlan && string.IsNullOrWhiteSpace(request.Encryption);

    /// <exception cref="RefusedException">The network cannot exist, or exists with another specification.</exception>
    private Decision Decide(CreateNetworkRequest request, bool updates, CatalogSnapshot now)
    {
        try
        {
            return Check(request, updates, now);
        }
        catch (NetworkConflictException conflict)
        {
            (CreateNetworkRequest Request, Decision? Decision) possible =
                conflict.Changes.Select(change => change(request)).Select(r => (r, Possible(r, updates, now))).FirstOrDefault(r => r.Item2 is not null);
            throw new RefusedException(
                conflict.Problem.Code,
                conflict.Message,
                conflict.Problem.Details,
                possible.Decision is null ? Remedy.ListAllNetworks
                    : possible.Decision.Existing is { } known ? ChangeCommand(possible.Request, known, possible.Decision, now)
                    : KctlCommand.Of(possible.Request));
        }
    }

    /// <summary>Returns null if the request would not change anything, or would be refused.</summary>
    private Decision? Possible(CreateNetworkRequest request, bool updates, CatalogSnapshot now)
    {
        try
        {
            return Check(request, updates, now) is { Spec: not null } decision ? decision : null;
        }
        catch (RefusedException)
        {
            return null;
        }
    }

    /// <exception cref="RefusedException">The same as for <see cref="Decide"/>, but a <see cref="NetworkConflictException"/> names no command.</exception>
    private Decision Check(CreateNetworkRequest request, bool updates, CatalogSnapshot now)
    {
        (string name, NetworkSpec spec) = NetworkRequest.Check(request);
        NodeId? target = Target(spec.TargetNode, now);
        NodeId? home = spec.Type == NetworkType.Vxlan || spec.AllNodes ? null : target ?? self.Id;
        if (home is null && target is { } asked && now.View.Nodes.TryGetValue(asked, out NodeFact? fact) && fact.VxlanDisabled)
        {
            Witnesses.Exclude(asked, now, "networks", "--target-node");
            throw VxlanDisabled(fact.Name, asked);
        }

        Network? existing = Existing(name, home, now.View) is { } found ? found with { Spec = PortChecks.Named(found.Spec, now) } : null;
        spec = spec with
        {
            TargetNode = null,
            Ports = PortChecks.Settled(spec.Ports, existing?.Spec, spec.Prefix6 is not null, now),
            Nodes = home is null && target is { } only ? NodeSelection.OnlyOn(only) : NodeSelection.All,
        };
        spec = LeavesEncryptionOpen(request, spec) ? WithEncryptionLeftOpen(spec, existing?.Spec, now.View) : spec;
        spec = spec.AllNodes ? CompletedLan(spec, request, existing?.Spec, now) : spec;
        FloatingPorts.Check(name, spec, existing, now);
        KubernetesPorts.Check(spec, existing, now);
        if (!Equals(existing?.Spec.Prefix6, spec.Prefix6))
        {
            CheckPrefix(name, home, spec, now);
        }

        string place = (home ?? target) is { } node ? now.NameOf(node) : self.Name;
        if (existing is not null)
        {
            return Change(existing, spec, updates, target, place);
        }

        if (spec.AllNodes)
        {
            CheckUplinks(name, home, spec, before: null, now);
        }
        else if (home is null)
        {
            CheckOverlay(name, spec, now);
        }
        else
        {
            Witnesses.Exclude(home.Value, now, "networks", "--target-node");
            LocalNetworkChecks.Check(name, spec, home.Value, now);
        }

        if (home is null || home == self.Id)
        {
            CheckHost(spec, now);
        }

        var creation = new Decision(name, home, spec, null, place, []) { IsEncryptionLeftOpen = LeavesEncryptionOpen(request, spec) };
        CheckMeshFor(creation, spec, now);
        return creation;

        Decision Change(Network known, NetworkSpec wanted, bool isUpdate, NodeId? joins, string where)
        {
            ImmutableArray<SpecDifference> differences = wanted.DifferencesFrom(known.Spec);

            // A repeated creation may add the choice of clear text, because versions up to 0.4.0 did not store it.
            bool onlyChooses = differences is [{ Field: "encryption" }] && wanted.EncryptionInEffect == known.Spec.EncryptionInEffect;
            if (!differences.IsEmpty && !onlyChooses && (!isUpdate || differences.Any(d => !d.IsChangeable)))
            {
                throw Differs(known, isUpdate ? [.. differences.Where(d => !d.IsChangeable)] : differences);
            }

            // With a target, an overlay also becomes present on that node. Without one, it stays where it is.
            NodeSelection nodes = known.Home is null && joins is { } joining ? known.Spec.Nodes.With(joining) : known.Spec.Nodes;
            wanted = wanted with { Nodes = nodes };
            if (!differences.IsEmpty && known.Home is { } at)
            {
                LocalNetworkChecks.Check(known.Name, wanted, at, now);
            }

            if (differences.Any(d => d.Field is "uplink" or "nodeUplinks"))
            {
                CheckUplinks(known.Name, known.Home, wanted, known.Spec, now);
            }

            if (differences.Any(d => d.Field is "publish" or "externalIp"))
            {
                if (known.Home is null)
                {
                    PortChecks.Check(known.Name, wanted, null, now);
                }

                if (known.Home is null ? nodes.Contains(self.Id) : known.Home == self.Id)
                {
                    PortChecks.CheckPrograms(wanted, known.Spec.Ports, self.Id, now);
                }
            }

            ImmutableArray<string> changes = [.. differences.Select(d => d.Field), .. nodes == known.Spec.Nodes ? (string[])[] : ["nodes"]];
            return new Decision(known.Name, known.Home, changes.IsEmpty ? null : wanted, known, where, changes);
        }
    }

    private static RefusedException Differs(Network network, ImmutableArray<SpecDifference> differences) => Errors.Invalid(
        $"network '{network.Name}' exists with another specification{(differences.All(d => d.IsChangeable) ? "" : ", and these fields are immutable")}",
        Remedy.Run($"kctl get networks {network.Name} -o yaml"),
        [
            .. differences.Select(d => d.ToString()),
            differences.All(d => d.IsChangeable)
                ? "kctl set network and kctl apply change these fields"
                : "choose another name, or delete the network first",
        ]);

    /// <summary>Returns the network that has the name already, or null.</summary>
    /// <exception cref="RefusedException">InvalidArgument: the name differs only in case from that of another network.</exception>
    private static Network? Existing(string name, NodeId? home, CatalogView view)
    {
        foreach (Network existing in view.AllNetworks.Where(n => string.Equals(n.Name, name, StringComparison.OrdinalIgnoreCase)))
        {
            if (!string.Equals(existing.Name, name, StringComparison.Ordinal))
            {
                throw Errors.Invalid(
                    $"network '{name}' differs only in case from network '{existing.Name}'", Remedy.ShowNetwork(existing.Name));
            }

            // Two nodes can each have their own network with this name. An overlay exists on all nodes, so it always conflicts.
            if (home is null || existing.Home is null || home == existing.Home)
            {
                return existing;
            }
        }

        return null;
    }
}
