using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

// Nodes, the cluster, and accounts.
public sealed partial class KcoreClient
{
    public Reply<ImmutableArray<NodeSummary>> ListNodes() => List(Routes.Nodes, Json.ImmutableArrayNodeSummary);

    public Reply<NodeDetail> GetNode(string node) => Get(Paths.Node(node), Json.NodeDetail);

    public Reply<ChangeReceipt> RemoveNode(string node, bool force = false) => Delete(Paths.Node(node).With("force", force));

    public Reply<ChangeReceipt> DrainNode(DrainRequest request, string? targetNode = null) =>
        Post(Routes.Drain.With("targetNode", targetNode), Body(request, Json.DrainRequest));

    public Reply<ChangeReceipt> LeaveCluster(LeaveRequest request, string? targetNode = null) =>
        Post(Routes.Leave.With("targetNode", targetNode), Body(request, Json.LeaveRequest));

    public Reply<ChangeReceipt> ResetNode(ResetRequest request) => Post(Routes.Reset, Body(request, Json.ResetRequest));

    public Reply<ChangeReceipt> ConfirmNode() => Post(Routes.Confirm, []);

    public Reply<ChangeReceipt> RetryBridge() => Post(Routes.RetryBridge, []);

    public Reply<ChangeReceipt> RotateWireguardKey() => Post(Routes.WireguardKey, []);

    public Reply<ClusterReport> GetCluster() => Get(Routes.Cluster, Json.ClusterReport);

    public Reply<ChangeReceipt> SetCluster(ClusterSettingsRequest request) => Post(Routes.ClusterSettings, Body(request, Json.ClusterSettingsRequest));

    public Reply<ChangeReceipt> TransferLeader(TransferLeaderRequest request) => Post(Routes.TransferLeader, Body(request, Json.TransferLeaderRequest));

    public Reply<ChangeReceipt> FinalizeRecovery() => Post(Routes.RecoverFinalize, []);

    public Reply<ClusterKeys> ListKeys() => Get(Routes.ClusterKeys, Json.ClusterKeys);

    public Reply<ClusterKeys> RotateKey(RotateKeyRequest request) => Post(Routes.ClusterKeys, Body(request, Json.RotateKeyRequest), Json.ClusterKeys);

    public Reply<JoinTokenReply> GetJoinToken(long? ttlSeconds = null, long? uses = null) =>
        Post(Routes.ClusterToken.With("ttlSeconds", ttlSeconds).With("uses", uses), [], Json.JoinTokenReply);

    public Reply<ImmutableArray<InvitationInfo>> ListInvitations() => List(Routes.ClusterInvitations, Json.ImmutableArrayInvitationInfo);

    public Reply<ChangeReceipt> RevokeInvitation(string id) => Delete(Paths.Named(Routes.ClusterInvitations, id));

    public Reply<ChangeReceipt> InviteHosts(InviteRequest request) => Post(Routes.ClusterInvitations, Body(request, Json.InviteRequest));

    public Reply<ChangeReceipt> JoinCluster(JoinClusterRequest request) => Post(Routes.ClusterJoin, Body(request, Json.JoinClusterRequest));

    public Reply<ImmutableArray<LanNeighbour>> ListNeighbours() => List(Routes.Neighbours, Json.ImmutableArrayLanNeighbour);

    public Reply<AccountInfo> WhoAmI() => Get(Routes.WhoAmI, Json.AccountInfo);

    public Reply<ImmutableArray<AccountInfo>> ListUsers() => List(Routes.Users, Json.ImmutableArrayAccountInfo);

    public Reply<AccountReceipt> CreateUser(CreateAccountRequest request) => Post(Routes.Users, Body(request, Json.CreateAccountRequest), Json.AccountReceipt);

    /// <summary>Always says what becomes of the tokens, because version 0.4.0 keeps them by default.</summary>
    public Reply<ChangeReceipt> DeleteUser(string name, bool keepsTokens) =>
        Delete(Paths.Named(Routes.Users, name).With(keepsTokens ? "keepTokens" : "tokens", true));

    public Reply<ChangeReceipt> SetUser(string name, SetUserRequest request) =>
        Patch(Paths.Named(Routes.Users, name), Body(request, Json.SetUserRequest), Json.ChangeReceipt);

    public Reply<ImmutableArray<LoginInfo>> ListLogins() => List(Routes.Logins, Json.ImmutableArrayLoginInfo);

    public Reply<ChangeReceipt> DeleteLogin(string id) => Delete(Paths.Named(Routes.Logins, id));

    public Reply<ImmutableArray<AccountInfo>> ListTokens() => List(Routes.Tokens, Json.ImmutableArrayAccountInfo);

    public Reply<AccountReceipt> CreateToken(CreateAccountRequest request) =>
        Post(Routes.Tokens, Body(request, Json.CreateAccountRequest), Json.AccountReceipt);

    public Reply<ChangeReceipt> RenewToken(string name, RenewTokenRequest request) =>
        Patch(Paths.Named(Routes.Tokens, name), Body(request, Json.RenewTokenRequest), Json.ChangeReceipt);

    public Reply<ChangeReceipt> DeleteToken(string name) => Delete(Paths.Named(Routes.Tokens, name));
}
