using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>The route by which another node fetches the figures of a VM.</summary>
internal sealed class UsageEndpoints(UsageHistory history) : INodeEndpoints
{
    private const string Root = "/v1/usage-of-vms";

    public static string PathOf(UInt128 vm, DateTimeOffset since) =>
        string.Create(CultureInfo.InvariantCulture, $"{Root}/{vm:x32}?since={since.ToUnixTimeSeconds()}");

    public void Map(IEndpointRouteBuilder routes) => NodeRoutes.Map(routes.MapGet, Root, "", maxBody: 0, (context, vm) =>
    {
        if (!uint.TryParse(context.Request.Query["since"], NumberStyles.None, CultureInfo.InvariantCulture, out uint since))
        {
            throw Errors.Invalid("since is not a number of seconds");
        }

        return ApiMessage.Reply(context, history.PastOf(vm, DateTimeOffset.FromUnixTimeSeconds(since)), UsageJson.Default.UsagePast);
    });
}
