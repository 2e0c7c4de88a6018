using System.Collections.Concurrent;
using System.Net;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Test messages of alerts, with a receiver on the loopback device.</summary>
public sealed class AlertRouteTests
{
    [Fact]
    public async Task A_test_message_goes_to_the_stored_URL_which_no_answer_shows()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        ConcurrentQueue<string> received = [];
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication server = builder.Build();
        server.Run(async context =>
        {
            using var body = new StreamReader(context.Request.Body);
            if ((await body.ReadToEndAsync(context.RequestAborted)).Contains("test message", StringComparison.Ordinal))
            {
                received.Enqueue(context.Request.Path.ToString());
                context.Response.StatusCode = received.Count > 2 ? StatusCodes.Status410Gone : StatusCodes.Status200OK;
            }
        });
        await server.StartAsync();
        client.CreateAlert(new CreateAlertRequest("ops", $"{server.Urls.Single()}/secret"));

        string note = Assert.Single(client.TestAlert("ops").Value.Warnings!.Value);
        Problem refusal = Assert.ThrowsAny<ProblemException>(() => client.TestAlert("ops")).Problem;

        Assert.Equal("/secret /secret /secret", string.Join(' ', received));
        Assert.Contains("status 410", refusal.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", note + refusal.Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.NotFound, Assert.ThrowsAny<ProblemException>(() => client.TestAlert("other")).Problem.Code);
    }
}
