using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Consensus;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>
/// Answers which NIC has which address of a network. The replicated log assigns the addresses of overlays, so for them the answer also states whether it
/// includes everything that was committed before the request. For other networks it repeats what the node of the network has published.
/// </summary>
internal sealed class AddressAnswers(CatalogHub catalog, ConfirmedCatalog confirmed, LocalNode self)
{
    /// <param name="network">The name of the network.</param>
    /// <param name="local">Answers from the local catalog at once, without asking a quorum.</param>
    /// <param name="token">Cancelled when the caller gives up.</param>
    /// <exception cref="RefusedException">InvalidArgument, NotFound, FailedPrecondition or Unavailable, as <see cref="AddressReports"/> says.</exception>
    public async Task<NetworkAddresses> AnswerAsync(string? network, bool local, CancellationToken token)
    {
        if (!AddressReports.IsTheLogs(network, catalog.Current.Current, self.Id))
        {
            return AddressReports.Report(network, catalog.Current.Current, self.Id);
        }

        ConfirmedView view = local ? confirmed.Unasked : await confirmed.ReadAsync(ConfirmedCatalog.Timeout, token);
        return AddressReports.Report(network, view.Snapshot, self.Id) with
        {
            Confirmed = view.Doubt is null,
            Unconfirmed = view.Doubt,
            LogIndex = view.LogIndex,
        };
    }
}
