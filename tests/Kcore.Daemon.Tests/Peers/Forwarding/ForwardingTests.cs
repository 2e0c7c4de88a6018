using System.Net;
using System.Net.Sockets;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Tests.Peers.Forwarding;

/// <summary>A client on the Unix socket of node-a, which forwards to node-b over loopback with the real TLS.</summary>
public sealed class ForwardingTests : IAsyncLifetime
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly TwoNodes _nodes = new();

    public async ValueTask InitializeAsync() => await _nodes.StartAsync();

    public async ValueTask DisposeAsync() => await _nodes.DisposeAsync();

    [Fact]
    public async Task A_request_arrives_as_it_was_sent_and_its_answer_comes_back()
    {
        _nodes.Answer = async context =>
        {
            context.Response.StatusCode = 418;
            context.Response.Headers["X-Seen"] = context.Request.ContentType;
            using var body = new StreamReader(context.Request.Body);
            await context.Response.WriteAsync($"{context.Request.Path.Value} {context.Request.Query["q"]} {await body.ReadToEndAsync()}");
        };

        // This name would change if it was decoded and escaped again on the way.
        using var request = new HttpRequestMessage(HttpMethod.Patch, "http://kcored/v1/vms/web%2541%20b?q=1%262") { Content = new StringContent("{}", Encoding.UTF8, "application/json") };
        using HttpResponseMessage response = await _nodes.Client.SendAsync(request).WaitAsync(WaitTimeout);

        Assert.Equal(418, (int)response.StatusCode);
        Assert.Equal("application/json; charset=utf-8", response.Headers.GetValues("X-Seen").Single());
        Assert.Equal("/v1/vms/web%41 b 1&2 {}", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Only_reads_of_one_user_share_a_connection()
    {
        _nodes.Answer = context => context.Response.WriteAsJsonAsync(context.Connection.Id);
        var other = new ApiCaller(1000, 1000);

        string first = await ConnectionOfAsync(HttpMethod.Get, null);

        Assert.Equal(first, await ConnectionOfAsync(HttpMethod.Get, null));
        Assert.NotEqual(first, await ConnectionOfAsync(HttpMethod.Get, other));
        Assert.NotEqual(first, await ConnectionOfAsync(HttpMethod.Post, null));
    }

    [Fact]
    public async Task A_read_is_repeated_if_its_used_connection_breaks()
    {
        _nodes.Answer = context => context.Response.WriteAsJsonAsync(context.Connection.Id);
        string first = await ConnectionOfAsync(HttpMethod.Get, null);
        _nodes.Answer = context =>
        {
            if (first.Contains(context.Connection.Id, StringComparison.Ordinal))
            {
                context.Abort();
            }

            return context.Response.WriteAsJsonAsync(context.Connection.Id);
        };

        Assert.NotEqual(first, await ConnectionOfAsync(HttpMethod.Get, null));
    }

    [Fact]
    public async Task A_slow_answer_on_a_used_connection_is_awaited()
    {
        _nodes.Answer = context => context.Response.WriteAsJsonAsync(context.Connection.Id);
        string first = await ConnectionOfAsync(HttpMethod.Get, null);
        _nodes.Answer = async context =>
        {
            await Task.Delay(TimeSpan.FromSeconds(2));
            await context.Response.WriteAsJsonAsync(context.Connection.Id);
        };

        Assert.Equal(first, await ConnectionOfAsync(HttpMethod.Get, null));
    }

    [Fact]
    public async Task Lines_of_progress_arrive_one_by_one()
    {
        var next = new SemaphoreSlim(0);
        _nodes.Answer = async context =>
        {
            for (int line = 1; line <= 3; line++)
            {
                await context.Response.WriteAsync($"{line}\n");
                await context.Response.Body.FlushAsync();
                await next.WaitAsync();
            }
        };

        using var request = new HttpRequestMessage(HttpMethod.Post, "http://kcored/v1/vms") { Content = new StringContent("{}") };
        using HttpResponseMessage response = await _nodes.Client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead).WaitAsync(WaitTimeout);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync());
        for (int line = 1; line <= 3; line++)
        {
            Assert.Equal($"{line}", await lines.ReadLineAsync().WaitAsync(WaitTimeout));
            next.Release();
        }

        Assert.Null(await lines.ReadLineAsync().WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task A_client_that_goes_away_ends_the_request_on_the_other_node()
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _nodes.Answer = async context =>
        {
            await context.Response.Body.FlushAsync();
            context.RequestAborted.Register(ended.SetResult);
            await ended.Task;
        };

        using (await _nodes.Client.GetAsync(new Uri("http://kcored/v1/vms"), HttpCompletionOption.ResponseHeadersRead).WaitAsync(WaitTimeout))
        {
            Assert.False(ended.Task.IsCompleted);
        }

        await ended.Task.WaitAsync(WaitTimeout);
    }

    [Fact]
    public async Task A_daemon_that_stops_ends_what_it_forwards()
    {
        _nodes.Answer = async context =>
        {
            await context.Response.Body.FlushAsync();
            await Task.Delay(Timeout.Infinite, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        };
        using HttpResponseMessage response = await _nodes.Client.GetAsync(new Uri("http://kcored/v1/vms"), HttpCompletionOption.ResponseHeadersRead).WaitAsync(WaitTimeout);

        await _nodes.StopOriginAsync().WaitAsync(WaitTimeout);

        await Assert.ThrowsAnyAsync<Exception>(() => response.Content.ReadAsStringAsync()).WaitAsync(WaitTimeout);
    }

    [Fact]
    public async Task A_request_that_ignores_its_end_does_not_hold_up_the_daemon_that_serves_it()
    {
        var never = new TaskCompletionSource();
        _nodes.Answer = async context =>
        {
            await context.Response.Body.FlushAsync();
            await never.Task;
        };
        using HttpResponseMessage response = await _nodes.Client.GetAsync(new Uri("http://kcored/v1/vms"), HttpCompletionOption.ResponseHeadersRead).WaitAsync(WaitTimeout);

        await _nodes.StopTargetAsync().WaitAsync(WaitTimeout);

        await Assert.ThrowsAnyAsync<Exception>(() => response.Content.ReadAsStringAsync()).WaitAsync(WaitTimeout);
        never.SetResult();
    }

    [Fact]
    public async Task An_upgraded_connection_carries_both_directions()
    {
        _nodes.Answer = async context =>
        {
            context.Response.Headers.Upgrade = context.Request.Headers.Upgrade;
            await using Stream client = await context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
            byte[] typed = new byte[3];
            await client.WriteAsync("login: "u8.ToArray());
            await client.ReadExactlyAsync(typed);
            await client.WriteAsync((byte[])[.. "hello "u8, .. typed]);
        };

        using Socket socket = await _nodes.ConnectAsync();
        using var stream = new NetworkStream(socket);
        await stream.WriteAsync("GET /v1/vms/web-01/console HTTP/1.1\r\nHost: kcored\r\nConnection: Upgrade\r\nUpgrade: kcore-console\r\n\r\n"u8.ToArray());
        using var reader = new StreamReader(stream);
        Assert.Equal("HTTP/1.1 101 Switching Protocols", await reader.ReadLineAsync().WaitAsync(WaitTimeout));
        var head = new List<string>();
        while (await reader.ReadLineAsync().WaitAsync(WaitTimeout) is { Length: > 0 } line)
        {
            head.Add(line);
        }

        Assert.Contains("Upgrade: kcore-console", head);
        char[] prompt = new char[7];
        Assert.Equal(7, await reader.ReadBlockAsync(prompt).AsTask().WaitAsync(WaitTimeout));
        Assert.Equal("login: ", new string(prompt));
        await stream.WriteAsync("joe"u8.ToArray());
        Assert.Equal("hello joe", await reader.ReadToEndAsync().WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task The_other_node_learns_who_asked_and_on_which_node()
    {
        ApiCaller? seen = null;
        _nodes.Answer = context =>
        {
            seen = ApiCaller.Of(context);
            return Task.CompletedTask;
        };

        (await _nodes.Client.GetAsync(new Uri("http://kcored/v1/vms")).WaitAsync(WaitTimeout)).EnsureSuccessStatusCode();

        Assert.Equal("node-a", seen?.ForwardedBy);
        Assert.Null(seen?.ProcessId);
        Assert.Equal(Environment.IsPrivilegedProcess, seen?.UserId == 0);
    }

    [Fact]
    public async Task A_request_that_was_forwarded_is_not_forwarded_again()
    {
        _nodes.Answer = context => _nodes.ProxyOfTarget.ForwardAsync(context, TwoNodes.A, "VM 'web-01'");

        Problem problem = await _nodes.RefusalAsync("/v1/vms").WaitAsync(WaitTimeout);

        Assert.Equal("node node-b no longer has VM 'web-01'; nothing was changed", problem.Message);
        Assert.Equal((ErrorCode.Unavailable, Reasons.Undelivered, Retries.Safe), (problem.Code, problem.Reason, problem.Retry));
    }

    [Fact]
    public async Task The_answer_of_a_newer_node_may_have_unknown_members()
    {
        Task<VersionInfo> AskAsync() =>
            _nodes.Proxy.SendAsync(TwoNodes.B, HttpMethod.Get, "/v1/version", null, ApiJson.Default.VersionInfo, null, default);
        _nodes.Answer = context => context.Response.WriteAsync("""{"version":"9","node":"node-b","colour":"red"}""");
        Assert.Equal("node-b", (await AskAsync()).Node);

        _nodes.Answer = context =>
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return context.Response.WriteAsync("""{"code":"NotFound","message":"gone","reason":"new","retry":"no","colour":"red"}""");
        };
        Assert.Equal("new", (await Assert.ThrowsAsync<RefusedException>(AskAsync)).Problem.Reason);
    }

    [Fact]
    public async Task A_request_follows_a_VM_that_has_just_migrated_and_keeps_its_body()
    {
        Queue<NodeId> places = new([TwoNodes.B, TwoNodes.B, TwoNodes.A]);
        var routes = new VmRoutes(new LocalNode(TwoNodes.A, "node-a", false, ""), null!, null!, _nodes.Proxy, TimeProvider.System);
        _nodes.Answer = context => _nodes.ProxyOfTarget.ForwardAsync(context, TwoNodes.A, "VM 'web-01'");
        _nodes.Forward = context =>
        {
            context.Request.RouteValues["name"] = "web-01";
            return routes.ServeAsync(context, own => own.Request.Body.CopyToAsync(own.Response.Body), name => (name, places.Dequeue()));
        };

        using var body = new StringContent("the change");
        using HttpResponseMessage answer = await _nodes.Client.PostAsync(new Uri("http://kcored/v1/vms/web-01"), body).WaitAsync(WaitTimeout);

        Assert.Equal("the change", await answer.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task A_node_that_is_down_is_named_and_nothing_has_changed()
    {
        await _nodes.StopTargetAsync();

        Problem problem = await _nodes.RefusalAsync("/v1/vms").WaitAsync(WaitTimeout);

        Assert.Equal((ErrorCode.Unavailable, "node node-b cannot be reached; nothing was changed"), (problem.Code, problem.Message));
    }

    [Fact]
    public async Task A_node_that_closes_the_stream_is_unavailable()
    {
        await _nodes.StopTargetAsync();
        _nodes.ListenAsTarget(new Dictionary<StreamKind, SessionHandler>());

        Problem problem = await _nodes.RefusalAsync("/v1/vms").WaitAsync(WaitTimeout);

        Assert.Equal(ErrorCode.Unavailable, problem.Code);
        Assert.Equal("node node-b cannot be reached; nothing was changed", problem.Message);
    }

    [Fact]
    public async Task A_node_that_dies_under_a_change_leaves_open_whether_it_was_made()
    {
        _nodes.Answer = context =>
        {
            context.Abort();
            return Task.CompletedTask;
        };

        Problem problem = await _nodes.RefusalAsync("/v1/vms", HttpMethod.Post).WaitAsync(WaitTimeout);

        Assert.Equal(ErrorCode.Unavailable, problem.Code);
        Assert.Contains("whether the change was made is not known", problem.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task There_is_a_bound_on_requests_to_one_node_and_an_end_makes_room()
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _nodes.Answer = async context =>
        {
            await context.Response.Body.FlushAsync();
            await ended.Task;
        };
        var held = new List<HttpResponseMessage>();
        for (int i = 0; i < ForwardedRequests.MaxPerNode; i++)
        {
            held.Add(await _nodes.Client.GetAsync(new Uri("http://kcored/v1/vms"), HttpCompletionOption.ResponseHeadersRead).WaitAsync(WaitTimeout));
        }

        Problem problem = await _nodes.RefusalAsync("/v1/vms").WaitAsync(WaitTimeout);
        Assert.Equal((ErrorCode.Unavailable, "too many requests to node node-b are in progress; nothing was changed"), (problem.Code, problem.Message));

        ended.SetResult();
        foreach (HttpResponseMessage response in held)
        {
            await response.Content.ReadAsStringAsync().WaitAsync(WaitTimeout);
            response.Dispose();
        }

        using HttpResponseMessage later = await _nodes.Client.GetAsync(new Uri("http://kcored/v1/vms")).WaitAsync(WaitTimeout);
        Assert.Equal(HttpStatusCode.OK, later.StatusCode);
    }

    [Fact]
    public async Task A_record_is_sent_and_the_answer_or_the_refusal_comes_back()
    {
        _nodes.Answer = async context =>
        {
            StopVmRequest? request = await context.Request.ReadFromJsonAsync(ApiJson.Default.StopVmRequest);
            if (request?.Force != true)
            {
                throw new RefusedException(ErrorCode.FailedPrecondition, "no", ["because"], Remedy.Run("kctl stop vm web-01 --force"));
            }

            await context.Response.WriteAsJsonAsync(new VersionInfo("1", "node-b"), ApiJson.Default.VersionInfo);
        };

        Assert.Equal("node-b", (await StopAsync(true)).Node);
        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => StopAsync(false));

        Assert.Equal((ErrorCode.FailedPrecondition, "no", "kctl stop vm web-01 --force"), (refusal.Problem.Code, refusal.Problem.Message, refusal.Problem.Next));
        Assert.Equal("because", Assert.Single(refusal.Problem.Details));

        Task<VersionInfo> StopAsync(bool force) => _nodes.Proxy.SendAsync(
            TwoNodes.B,
            HttpMethod.Post,
            "/v1/vms/web-01/stop",
            new StopVmRequest { Force = force },
            ApiJson.Default.StopVmRequest,
            ApiJson.Default.VersionInfo,
            caller: null,
            CancellationToken.None).WaitAsync(WaitTimeout);
    }

    private async Task<string> ConnectionOfAsync(HttpMethod method, ApiCaller? caller)
    {
        await using NodeAnswer answer = await _nodes.Proxy.RequestAsync(TwoNodes.B, method, "/v1/x", null, caller, CancellationToken.None);
        using var body = new StreamReader(answer.Body, leaveOpen: true);
        string id = await body.ReadToEndAsync().WaitAsync(WaitTimeout);
        answer.NoteComplete();
        return id;
    }
}
