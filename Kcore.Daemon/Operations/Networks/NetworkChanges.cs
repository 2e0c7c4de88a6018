using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Changes single settings and published ports. One node makes all changes of a network, so that none is lost.</summary>
internal sealed class NetworkChanges(NetworkService networks, CatalogHub catalog, NodeProxy proxy, TimeProvider time)
{
    /// <summary>How long a request waits until this node knows a change that another one has made.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <param name="target">As for <see cref="NetworkService.ToChange"/>.</param>
    public async Task<ChangeReceipt> ChangeAsync(string name, string? target, ChangeNetworkRequest request, ApiCaller? caller, CancellationToken token)
    {
        (Network known, NodeId? node) = networks.ToChange(name, target);
        if (node is not { } keeper || caller?.ForwardedBy is not null || !CanChange(keeper, known, request))
        {
            return await networks.ChangeAsync(name, target, request, token);
        }

        networks.CheckChange(name, target, request);
        ChangeReceipt receipt = await proxy.SendAsync(
            keeper,
            HttpMethod.Post,
            $"{Routes.Networks}/{Uri.EscapeDataString(name)}{(target is null ? "" : $"?targetNode={Uri.EscapeDataString(target)}")}",
            request,
            ApiJson.Default.ChangeNetworkRequest,
            ApiJson.Default.ChangeReceipt,
            caller,
            token);
        if (receipt.Changes is not null)
        {
            await catalog.Current.WhenAsync(s => !s.View.AllNetworks.Any(n => n.Uid == known.Uid && n.Spec == known.Spec), Timeout, time, token);
        }

        return receipt;
    }

    /// <summary>An older node would refuse the settings that it does not know, or would drop them from its claim.</summary>
    private bool CanChange(NodeId keeper, Network network, ChangeNetworkRequest request) =>
        (request.Encryption is null && !network.Spec.IsClearTextChosen) || catalog.Current.Current.Has(keeper, Feature.AutomaticMesh);
}
