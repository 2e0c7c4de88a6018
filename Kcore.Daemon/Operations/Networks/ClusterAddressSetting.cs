using System.Net;
using System.Numerics;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Dataplane.ClusterAddresses;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Checks, changes and reports the address of the cluster.</summary>
internal sealed class ClusterAddressSetting(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, IAddressKernel kernel, IConfirmedCatalog log, IQuorum quorum, NodeProxy proxy, EventLog events,
    TimeProvider time)
{
    private const string Kind = "ClusterAddress";

    /// <summary>The number of other servers that are asked if this node is not in the LAN of the address.</summary>
    private const int AskedMax = 8;

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(20), _quorumTimeout = TimeSpan.FromSeconds(5);

    /// <returns>Null if the cluster has no address.</returns>
    public ClusterAddressInfo? Report() => AddressElection.Of(catalog.Current.Current) is { } election
        ? new ClusterAddressInfo(election.Address.ToString(), election.Holder?.Name, election.Vacancy())
        : null;

    /// <summary>Changes the setting, and waits until a node has the address.</summary>
    /// <exception cref="RefusedException">The address is invalid, in use or in no LAN of the servers, a node is too old, or there is no quorum.</exception>
    public async Task<ChangeReceipt> SetAsync(string text, ApiCaller? caller, CancellationToken token)
    {
        (IPAddress? address, int? prefixLength) = ClusterAddress.Parse(text);
        if (address is not null && kernel.Cards().FirstOrDefault(c => c.Subnet.Contains(address)) is { Subnet: var lan }
            && prefixLength is not (null or 32) && prefixLength != lan.PrefixLength)
        {
            throw Errors.Invalid(
                $"the LAN of {address} is {lan}, not a /{prefixLength}", Remedy.Run($"kctl set cluster --address {address}"));
        }

        IPAddress? before = ClusterAddress.Of(catalog.Current.Current.View);
        ChangeReceipt receipt = Equals(address, before) ? new ChangeReceipt("unchanged", Kind, TextOf(address), self.Name)
            : address is null ? await WriteAsync(address, before, token)
            : await CheckAndWriteAsync(address, before, caller, token);
        await catalog.Current.WhenAsync(
            now => AddressElection.Of(now) is { } election ? election.Address.Equals(address) && election.Holder is not null : address is null,
            _timeout,
            time,
            token);
        return receipt;
    }

    private static string TextOf(IPAddress? address) => address?.ToString() ?? ClusterAddress.Off;

    private static RefusedException InUse(IPAddress address, string user) => Errors.Exists(
        $"{address} is in use by {user}",
        Remedy.Run("kctl set cluster --help"),
        "the cluster needs an address that no machine has, and that the DHCP server of the LAN does not assign");

    private async Task<ChangeReceipt> CheckAndWriteAsync(IPAddress address, IPAddress? before, ApiCaller? caller, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;

        // A host does not answer its own probes, and a host or VM that is off answers none.
        LanCard[] cards = kernel.Cards();
        if ((cards.Any(c => c.Own.Equals(address)) ? $"node {self.Name}" : LanAddresses.UserOf(address, now.View)) is { } user)
        {
            throw InUse(address, user);
        }

        if (self.IsWitness || cards.FirstOrDefault(c => c.HasCarrier && c.Subnet.Contains(address)) is not { } card)
        {
            return await SetOnOtherNodeAsync(address, self.IsWitness ? [] : cards, caller, token);
        }

        uint hostBits = ~Ipv4.Mask(card.Subnet.PrefixLength), host = Ipv4.ToNumber(address) & hostBits;
        if (host == 0 || host == hostBits)
        {
            throw Errors.Invalid(
                $"{address} is the {(host == 0 ? "network" : "broadcast")} address of {card.Subnet}",
                Remedy.Run("kctl set cluster --help"));
        }

        if (await kernel.ProbeAsync(card, address, token) is { } mac)
        {
            throw InUse(address, $"the machine {DerivedNames.MacText(mac)} in the LAN of {card.Name}");
        }

        return (await log.ReadAsync(_quorumTimeout, token)).Doubt is null
            ? await WriteAsync(address, before, token)
            : throw quorum.NoQuorum("no node can take the address", last: "");
    }

    /// <summary>Only a node in the LAN of the address can check that it is free. Servers with similar addresses are asked first.</summary>
    private async Task<ChangeReceipt> SetOnOtherNodeAsync(IPAddress address, LanCard[] cards, ApiCaller? caller, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        List<string> lans = [.. cards.Select(c => $"{self.Name}: {c.Subnet} on {c.Name}{(c.HasCarrier ? "" : ", which has no link")}").Distinct()];
        IEnumerable<NodeId> servers =
            from node in now.View.Nodes
            where caller?.ForwardedBy is null && node.Key != self.Id && !node.Value.IsWitness
            where now.Gossip.Members.Find(node.Key) is { Status: MemberStatus.Alive }
            orderby BitOperations.Log2(Ipv4.ToNumber(node.Value.HostAddress.MapToIPv4()) ^ Ipv4.ToNumber(address)), node.Key
            select node.Key;
        foreach (NodeId server in servers.Take(AskedMax))
        {
            try
            {
                var request = new ClusterSettingsRequest { Address = address.ToString() };
                ApiJson json = ApiJson.Default;
                return await proxy.SendAsync(
                    server, HttpMethod.Post, Routes.ClusterSettings, request, json.ClusterSettingsRequest, json.ChangeReceipt, caller, token);
            }
            catch (RefusedException e) when (e.Problem.Code == ErrorCode.FailedPrecondition)
            {
                lans.AddRange(e.Problem.Details);
            }
        }

        throw Errors.Precondition($"{address} is in no LAN of the servers", Remedy.ListNodes, [.. lans]);
    }

    private async Task<ChangeReceipt> WriteAsync(IPAddress? address, IPAddress? before, CancellationToken token)
    {
        string value = TextOf(address);
        await ClusterSetting.SetAsync(self, cluster, catalog, ClusterAddress.Setting, value, token);
        string change = $"address of the cluster: {TextOf(before)} -> {value}";
        events.Add(EventTypes.ClusterSettingChanged, change, self.Id.ToString(), ClusterAddress.Setting, ("value", value));
        return new ChangeReceipt("set", Kind, value, self.Name);
    }
}
