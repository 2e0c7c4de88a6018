using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Checks the parts of a request that concern a bridge network on all nodes. The checks use nothing but the request.</summary>
internal static class LanRequest
{
    /// <summary>Returns a request for the same LAN on all nodes.</summary>
    public static CreateNetworkRequest OnAllNodes(CreateNetworkRequest request) => request with { AllNodes = true, TargetNode = null, MoveHostIp = null };

    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static void Check(CreateNetworkRequest request)
    {
        ImmutableSortedDictionary<string, string> uplinks = request.NodeUplinks ?? LabelText.None;
        if (request.AllNodes != true)
        {
            if (!uplinks.IsEmpty)
            {
                throw Invalid("only a network with allNodes takes nodeUplinks", "uplink names the device of a network on one node", next: null);
            }

            return;
        }

        string type = (request.Type ?? "").Trim().ToLowerInvariant();
        if (type != "bridge")
        {
            throw Invalid(
                "only a bridge network takes all-nodes",
                "vxlan and routed networks are on all nodes without it, and a nat network is always on one",
                KctlCommand.Of(type.Length == 0 ? request with { Type = "bridge" } : request with { AllNodes = null }));
        }

        CheckFields(request);
        if (uplinks.Count > NodeUplinks.Max)
        {
            throw Invalid($"nodeUplinks can name at most {NodeUplinks.Max} nodes", "uplink names the device of all other nodes", next: null);
        }

        if (uplinks.FirstOrDefault(u => !DeviceName.IsUsable(u.Value.Trim()) || u.Value.Trim() == NetworkSpec.NoUplink) is { Key: { } node })
        {
            throw Invalid(
                $"the uplink of node {node} must be the name of a NIC or bridge", "the network is on every server",
                Remedy.Run("ip -brief link"));
        }
    }

    private static void CheckFields(CreateNetworkRequest request)
    {
        (bool IsGiven, string Field, string Reason, CreateNetworkRequest Instead)[] others =
        [
            (!string.IsNullOrWhiteSpace(request.TargetNode), "target-node", "kctl set network --uplink --target-node names the NIC of one node",
                request with { TargetNode = null }),
            (request.MoveHostIp == true, "move-host-ip", "each host moves its address if that is needed", request with { MoveHostIp = null }),
            (request.Uplink?.Trim() == NetworkSpec.NoUplink, "uplink none", "the LAN connects its nodes", request with { Uplink = null }),
            (request.EnableOutboundNat, "outbound NAT", "its guests are in the LAN itself", request with { EnableOutboundNat = false }),
            (!string.IsNullOrWhiteSpace(request.ExternalIp), "external-ip", "its guests have addresses of their own", request with { ExternalIp = null }),
            (string.IsNullOrWhiteSpace(request.GatewayIp) && !string.IsNullOrWhiteSpace(request.InternalNetmask), "internal-netmask without gateway-ip",
                "Kcore finds the subnet with the gateway", request with { InternalNetmask = null }),
        ];
        if (Array.Find(others, o => o.IsGiven) is { IsGiven: true } wrong)
        {
            throw Invalid($"a network on all nodes takes no {wrong.Field}", wrong.Reason, KctlCommand.Of(wrong.Instead));
        }
    }

    private static RefusedException Invalid(string message, string detail, Remedy? next) =>
        Errors.Invalid(message, next, detail);
}
