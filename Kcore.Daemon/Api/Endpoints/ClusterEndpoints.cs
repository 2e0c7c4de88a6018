using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Operations.Departures;
using Kcore.Daemon.Operations.Keys;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of the cluster as a whole: members, settings, keys, joining and recovery.</summary>
internal sealed class ClusterEndpoints(
    ClusterReports cluster, NetworkService networks, AddressDecisions addresses, KeyReports keys, NodeDepartures departures, HttpsSetting https,
    ClusterAddressSetting address, LinkSetting links, MeshSwitch mesh, Invitations invitations, JoinRoutes routes,
    TotpRequirement totp) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ClusterReport>(Viewer, "/v1/cluster", "getCluster", "Asks the leader for voters and learners, and how many may fail.")
            .Answers(async call => await cluster.ReportAsync(call.Token) with
            {
                Https = https.Report(),
                Address = address.Report(),
                Links = links.Report(),
                Mesh = mesh.Report(),
                RequiresTotp = totp.IsOn ? true : null,
            }).Shows(Shown.All),
        Post<ClusterSettingsRequest, ChangeReceipt>(Admin, "/v1/cluster/settings", "setCluster", "Changes a setting of the cluster.")
            .Answers((call, request) => SetAsync(request, call.Caller, call.Token)) with { Revokes = true },
        Post<TransferLeaderRequest, ChangeReceipt>(Admin, "/v1/cluster/transfer-leader", "transferLeader", "Makes another voter the leader.")
            .Answers((call, request) => cluster.TransferLeaderAsync(request, call.Token)),
        Post<ChangeReceipt>(Admin, "/v1/cluster/recover-finalize", "finalizeRecovery", "Releases the addresses that `kcored recover` holds back.")
            .Answers(call => addresses.FinishRecoveryAsync(call.Token)),
        Get<ClusterKeys>(Admin, "/v1/cluster/keys", "listKeys", "Tells which node has which cluster key, without the keys themselves.")
            .Answers(_ => keys.Report()),
        Post<RotateKeyRequest, ClusterKeys>(Admin, "/v1/cluster/keys", "rotateKey", "Starts a rotation of the cluster key.")
            .Answers((_, request) => keys.Rotate(request)),
        Post<JoinTokenReply>(Admin, "/v1/cluster/token?ttlSeconds&uses", "getJoinToken",
            "Creates an invitation, and returns its token. By default, any number of hosts can join with it for a day.")
            .Answers(call => invitations.CreateAsync(NumberOf(call, "ttlSeconds"), NumberOf(call, "uses"), call.Token)),
        Get<ImmutableArray<InvitationInfo>>(
                Admin, "/v1/cluster/invitations", "listInvitations", "Lists the invitations, without their tokens.")
            .Answers(_ => invitations.List()),
        Delete<ChangeReceipt>(Admin, "/v1/cluster/invitations/{name}", "revokeInvitation", "Ends the token of an invitation.")
            .Answers(call => invitations.RevokeAsync(call.Name, call.Token)),
        Post<InviteRequest, ChangeReceipt>(
                Admin, "/v1/cluster/invitations", "inviteHosts", "Calls hosts that are about to join, for an hour.")
            .Answers((call, request) => routes.InviteAsync(request, call.Token)),
        Post<JoinClusterRequest, ChangeReceipt>(Admin, "/v1/cluster/join", "joinCluster", "Moves this node into the cluster of a token.")
            .Answers((call, request) => JoinAsync(request, call.Token)),
        Get<ImmutableArray<LanNeighbour>>(Admin, "/v1/neighbours", "listNeighbours", "Lists the nodes on the LAN, also of other clusters.")
            .Answers(_ => keys.Neighbours()),
    ];

    private static long? NumberOf(ApiCall call, string parameter) => call.Text(parameter) switch
    {
        null => null,
        var text when long.TryParse(text, CultureInfo.InvariantCulture, out long number) => number,
        var text => throw Errors.Invalid($"{parameter} is '{text}', not a number"),
    };

    private async Task<ChangeReceipt> JoinAsync(JoinClusterRequest request, CancellationToken token)
    {
        ChangeReceipt receipt = await keys.JoinAsync(request, token);
        return departures.JoinAnew() ? receipt with { Verb = "joining" } : receipt;
    }

    private Task<ChangeReceipt> SetAsync(ClusterSettingsRequest request, ApiCaller? caller, CancellationToken token) => request switch
    {
        { Https: null, Address: null, Url: null, Links: null, Mesh: null, MeshRange: null, RequireTotp: null } =>
            networks.SetAsync(request, token),
        { Https: { } port } when request == new ClusterSettingsRequest { Https = port } => https.SetAsync(port, token),
        { Url: { } url } when request == new ClusterSettingsRequest { Url = url } => https.SetUrlAsync(url, token),
        { Address: { } text } when request == new ClusterSettingsRequest { Address = text } => address.SetAsync(text, caller, token),
        { Links: { } text } when request == new ClusterSettingsRequest { Links = text } => links.SetAsync(text, token),
        { Mesh: { } text } when request == new ClusterSettingsRequest { Mesh = text } => mesh.SetAsync(text, token),
        { MeshRange: { } text } when request == new ClusterSettingsRequest { MeshRange = text } => mesh.SetRangeAsync(text, token),
        { RequireTotp: { } text } when request == new ClusterSettingsRequest { RequireTotp = text } => totp.SetAsync(text, token),
        _ => throw Errors.Invalid("the request has two settings", "each setting needs a request of its own"),
    };
}
