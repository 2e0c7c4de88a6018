using Kcore.Contracts;
using Kcore.Daemon.Operations.Traces;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The route of <c>kctl trace</c>. Its answer can name any guest, so an operator of some VMs may not use it.</summary>
internal sealed class TraceEndpoints(Tracer tracer) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<TraceReport>(OperatorOfAll, "/v1/trace?from&to&ipv6!", "trace",
            "Sends probes along a connection, and tells within some seconds where they end. `from` and `to` are guests, nodes or "
            + "addresses. `to` may end with `:PORT` or `:PORT/udp`.")
            .Answers(call => tracer.RunAsync(TraceRequest.Parse(call.Text("from"), call.Text("to"), call.Flag("ipv6")), call.Token))
            .Shows(Shown.All),
    ];
}
