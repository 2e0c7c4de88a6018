using Kcore.Contracts;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes for the addresses of networks.</summary>
internal sealed class AddressEndpoints(
    AddressAnswers answers, AddressDecisions decisions, AddressReservations reservations, TargetNode target) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<NetworkAddresses>(Viewer, "/v1/ips?network&local!&targetNode", "listAddresses",
            "Lists the addresses of `network`. `local` asks no quorum. `targetNode` selects one of several networks with this name.")
            .Answers(call => answers.AnswerAsync(call.Query["network"], call.Flag("local"), call.Token))
            .Through(target.Named("these addresses")).Shows(Shown.Addresses),
        Post<ChangeReceipt>(Admin, "/v1/networks/{name}/reclaim", "reclaimAddresses", "Makes released addresses available again.")
            .Answers(call => decisions.ReclaimAsync(call.Name, call.Token)),
        Post<ReleaseOrphansRequest, ReleasedOrphans>(Admin, "/v1/networks/{name}/release-orphans", "releaseOrphans",
            "Releases one or all orphaned addresses.")
            .Answers((call, request) => decisions.ReleaseOrphansAsync(call.Name, request, call.Token)),
        Post<ReserveNicRequest, NicReservation>(Admin, "/v1/reservations", "reserveAddress", "Reserves an address for a NIC.")
            .Answers((call, request) => reservations.ReserveAsync(request, call.Token)),
        Delete<ChangeReceipt>(Admin, "/v1/reservations/{network}/{name}", "unreserveAddress", "Releases a reserved address.")
            .Answers(call => reservations.EndAsync(call.Value("network"), call.Name, call.Token)),
    ];
}
