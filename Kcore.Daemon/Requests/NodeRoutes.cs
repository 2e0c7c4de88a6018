using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Requests;

/// <summary>Routes for a VM that only other nodes may call. They are not part of the public API, and requests of users are never forwarded to them.</summary>
internal static class NodeRoutes
{
    /// <param name="root">The route is this path, the id of the VM, and <paramref name="path"/>.</param>
    /// <param name="maxBody">The limit for the body of the request in bytes, or null for none.</param>
    /// <param name="serve">Receives the id of the VM.</param>
    public static void Map(
        Func<string, RequestDelegate, IEndpointConventionBuilder> add, string root, string path, long? maxBody, Func<HttpContext, UInt128, Task> serve) => add(root + "/{id}" + path, async context =>
        {
            if (ApiCaller.Of(context)?.ForwardedBy is null)
            {
                throw Errors.Precondition("only other nodes of the cluster may use this resource", Remedy.Run("kctl move vm --help"));
            }

            if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
            {
                size.MaxRequestBodySize = maxBody;
            }

            await serve(context, NumberOf(context, "id"));
        });

    /// <exception cref="RefusedException">InvalidArgument: the part of the path is not a hexadecimal number.</exception>
    public static UInt128 NumberOf(HttpContext context, string name) =>
        UInt128.TryParse(ApiMessage.Value(context, name), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 id)
            ? id
            : throw Errors.Invalid("the id of the VM is not a hexadecimal number");
}
