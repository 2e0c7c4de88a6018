using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Tests.Api;

public sealed class ReleasedRoutesTests
{
    /// <summary>Routes of version 0.4.0. <c>Kcore.Ctl.Tests/Released</c> has its commands and JSON members.</summary>
    private const string Released = """
        DELETE /v1/acknowledgements/{id}
        DELETE /v1/alerts/{name}
        DELETE /v1/arrivals/{id}
        DELETE /v1/backups/{name}
        DELETE /v1/disks/{name}
        DELETE /v1/groups/{name}
        DELETE /v1/images/{name}
        DELETE /v1/kept-disks/{disk}
        DELETE /v1/logins/{id}
        DELETE /v1/networks/{name}
        DELETE /v1/nics/{network}/{name}
        DELETE /v1/nodes/{name}
        DELETE /v1/reservations/{network}/{name}
        DELETE /v1/tasks/{id}
        DELETE /v1/tokens/{name}
        DELETE /v1/uploads/{id}
        DELETE /v1/users/{name}
        DELETE /v1/vms/{name}
        DELETE /v1/vms/{name}/devices
        DELETE /v1/vms/{name}/disks/{disk}
        DELETE /v1/vms/{name}/nics/{nic}
        DELETE /v1/vms/{name}/snapshots/{snapshot}
        GET /metrics
        GET /v1/alerts
        GET /v1/backups
        GET /v1/backups/{name}/vms/{vm}
        GET /v1/backups/{name}/vms/{vm}/{backup}/file
        GET /v1/backups/{name}/vms/{vm}/{backup}/files
        GET /v1/cluster
        GET /v1/cluster/keys
        GET /v1/devices
        GET /v1/digest
        GET /v1/disks
        GET /v1/disks/{name}
        GET /v1/doctor
        GET /v1/events
        GET /v1/events/recent
        GET /v1/findings
        GET /v1/groups
        GET /v1/groups/{name}
        GET /v1/images
        GET /v1/ips
        GET /v1/logins
        GET /v1/neighbours
        GET /v1/networks
        GET /v1/networks/{name}
        GET /v1/nics
        GET /v1/node/journal
        GET /v1/nodes
        GET /v1/nodes/{name}
        GET /v1/openapi.json
        GET /v1/plan
        GET /v1/snapshots
        GET /v1/status
        GET /v1/storages
        GET /v1/tasks
        GET /v1/tasks/{id}
        GET /v1/timeline
        GET /v1/tokens
        GET /v1/trace
        GET /v1/transfers
        GET /v1/uploads
        GET /v1/usage
        GET /v1/usage/history
        GET /v1/users
        GET /v1/version
        GET /v1/vms
        GET /v1/vms/{name}
        GET /v1/vms/{name}/console
        GET /v1/vms/{name}/disk
        GET /v1/vms/{name}/doctor
        GET /v1/vms/{name}/log
        GET /v1/vms/{name}/ping
        GET /v1/vms/{name}/screen
        GET /v1/vms/{name}/snapshots/{snapshot}/disk
        GET /v1/vms/{name}/snapshots/{snapshot}/tpm
        GET /v1/vms/{name}/snapshots/{snapshot}/uefi-variables
        GET /v1/vms/{name}/tpm
        GET /v1/vms/{name}/transfers/{id}
        GET /v1/vms/{name}/transfers/{id}/{disk}
        GET /v1/vms/{name}/uefi-variables
        GET /v1/whoami
        PATCH /v1/backups/{name}
        PATCH /v1/groups/{name}
        PATCH /v1/nics/{network}/{name}
        PATCH /v1/tokens/{name}
        PATCH /v1/users/{name}
        PATCH /v1/vms/{name}
        PATCH /v1/vms/{name}/disks/{disk}
        POST /v1/acknowledgements/{id}
        POST /v1/alerts
        POST /v1/alerts/{name}/test
        POST /v1/arrivals/{id}
        POST /v1/arrivals/{id}/disk
        POST /v1/arrivals/{id}/take-over
        POST /v1/backup-directory/test
        POST /v1/backups
        POST /v1/backups/{name}/delete
        POST /v1/backups/{name}/restore
        POST /v1/backups/{name}/run
        POST /v1/cluster/invitations
        POST /v1/cluster/join
        POST /v1/cluster/keys
        POST /v1/cluster/recover-finalize
        POST /v1/cluster/settings
        POST /v1/cluster/token
        POST /v1/cluster/transfer-leader
        POST /v1/disks/{name}
        POST /v1/disks/{name}/clone
        POST /v1/disks/{name}/tpm
        POST /v1/groups
        POST /v1/images
        POST /v1/imports
        POST /v1/login
        POST /v1/logout
        POST /v1/network-plan
        POST /v1/networks
        POST /v1/networks/{name}
        POST /v1/networks/{name}/reclaim
        POST /v1/networks/{name}/release-orphans
        POST /v1/nics
        POST /v1/nics/{network}/{name}/move
        POST /v1/node/confirm
        POST /v1/node/drain
        POST /v1/node/leave
        POST /v1/node/reboot
        POST /v1/node/reset
        POST /v1/node/retry-bridge
        POST /v1/node/wireguard-key
        POST /v1/password
        POST /v1/reservations
        POST /v1/tokens
        POST /v1/totp
        POST /v1/totp/offer
        POST /v1/uploads
        POST /v1/uploads/{id}
        POST /v1/users
        POST /v1/vms
        POST /v1/vms/{name}/abandon
        POST /v1/vms/{name}/copy
        POST /v1/vms/{name}/devices
        POST /v1/vms/{name}/disks
        POST /v1/vms/{name}/disks/{disk}/move
        POST /v1/vms/{name}/failover
        POST /v1/vms/{name}/move
        POST /v1/vms/{name}/nics
        POST /v1/vms/{name}/rename
        POST /v1/vms/{name}/restart
        POST /v1/vms/{name}/snapshots
        POST /v1/vms/{name}/snapshots/{snapshot}/rollback
        POST /v1/vms/{name}/start
        POST /v1/vms/{name}/stop
        POST /v1/vms/{name}/transfers/{id}
        POST /v1/vms/{name}/transfers/{id}/tpm
        PUT /v1/uploads/{id}
        """;

    [Fact]
    public async Task Every_released_route_still_exists()
    {
        await using WebApplication app = ApiHost.NewBuilder().Build();
        foreach (INodeEndpoints endpoints in DeclaredRoutes.Endpoints<INodeEndpoints>())
        {
            endpoints.Map(app);
        }

        IEnumerable<string> betweenNodes =
            from endpoint in ((IEndpointRouteBuilder)app).DataSources.SelectMany(s => s.Endpoints).OfType<RouteEndpoint>()
            from method in endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods
            select $"{method} {endpoint.RoutePattern.RawText}";
        Assert.Empty(Released.Split('\n').Except(betweenNodes).Except(DeclaredRoutes.All.Select(r => $"{r.Method} {r.Path}")));
    }
}
