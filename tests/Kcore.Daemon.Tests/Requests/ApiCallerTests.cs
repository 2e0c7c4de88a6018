using System.Net.Sockets;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Records;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Requests;

public class ApiCallerTests
{
    [Fact]
    public async Task A_process_of_this_host_is_known_by_the_kernels_word()
    {
        string path = Path.Combine(Path.GetTempPath(), $"kcore-caller-{Environment.ProcessId}.sock");
        var seen = new TaskCompletionSource<ApiCaller?>(TaskCreationOptions.RunContinuationsAsynchronously);
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenUnixSocket(path));
        await using WebApplication app = builder.Build();
        app.MapGet("/", (HttpContext context) => { seen.SetResult(ApiCaller.Of(context)); });
        await app.StartAsync();
        using var client = new HttpClient(new SocketsHttpHandler
        {
            ConnectCallback = async (_, token) =>
            {
                var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), token);
                return new NetworkStream(socket, ownsSocket: true);
            },
        });

        (await client.GetAsync(new Uri("http://kcored/"))).EnsureSuccessStatusCode();

        ApiCaller caller = Assert.IsType<ApiCaller>(await seen.Task);
        Assert.Equal(Environment.ProcessId, caller.ProcessId);
        Assert.Equal(Environment.IsPrivilegedProcess, caller.UserId == 0);
        Assert.Equal(new PathCaller(caller.UserId, caller.GroupId), caller.ForPaths);
    }

    [Fact]
    public void Of_forwarded_callers_only_root_may_name_files_of_this_host()
    {
        Assert.Equal(new PathCaller(0, 0), new ApiCaller(0, 0) { ForwardedBy = "node-b" }.ForPaths);
        Assert.Null(new ApiCaller(1000, 0) { ForwardedBy = "node-b" }.ForPaths);
        Assert.Equal(new PathCaller(1000, 1000), new ApiCaller(1000, 1000) { ProcessId = 7 }.ForPaths);
    }
}
