using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Requests;

/// <summary>Creates the web hosts of the daemon.</summary>
internal static class ApiHost
{
    /// <summary>How long loops and requests in progress may take to end when the daemon stops. TimeoutStopSec of the systemd unit is longer.</summary>
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Creates a web host that reads no configuration files. The default builders of ASP.NET Core look for appsettings.json in the working directory and watch
    /// all directories below it. The working directory of a service is the root of the file system, so they would watch every directory of the host.
    /// </summary>
    public static WebApplicationBuilder NewBuilder()
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { Args = [] });
        builder.WebHost.UseKestrelCore();
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(LargeBlocks.Pool);
        builder.Services.AddRoutingCore();

        // The daemon handles signals itself. Without this, each of its web servers would handle them, too.
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = StopLimit);
        return builder;
    }

    private sealed class NoLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
