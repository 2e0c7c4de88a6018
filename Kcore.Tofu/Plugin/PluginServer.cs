using System.Runtime.InteropServices;
using Grpc.Core;
using Kcore.Tofu.Plugin.Wire;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kcore.Tofu.Plugin;

/// <summary>Serves gRPC on a private Unix socket, which one line of output announces to tofu (hashicorp/go-plugin, docs/internals.md).</summary>
internal static class PluginServer
{
    /// <summary>The versions of go-plugin's handshake, and of the provider protocol. Version 6 has nested attributes.</summary>
    private const int HandshakeVersion = 1, ProtocolVersion = 6;

    private static readonly TimeSpan ParentInterval = TimeSpan.FromSeconds(1);

    /// <summary>Returns when tofu ends the plugin, or has ended itself.</summary>
    /// <param name="clientCertificate">Null if tofu was told to use no TLS.</param>
    public static async Task RunAsync(string? clientCertificate, TimeProvider time)
    {
        string parent = ParentProcess();
        using PluginTls? tls = string.IsNullOrEmpty(clientCertificate) ? null : new PluginTls(clientCertificate, time.GetUtcNow());
        using var stop = new CancellationTokenSource();
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-tofu-");
        try
        {
            string socket = Path.Combine(directory.FullName, "grpc");
            await using WebApplication app = Build(socket, tls, stop);

            // Ctrl-C reaches the whole process group. tofu then calls StopProvider, and still needs the answers of the running calls.
            using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, signal => signal.Cancel = true);
            await app.StartAsync(CancellationToken.None);
            await Console.Out.WriteLineAsync($"{HandshakeVersion}|{ProtocolVersion}|unix|{socket}|grpc|{tls?.Announcement}");

            // If tofu is killed, the provider must not go on beside the next apply.
            CancellationToken ending = app.Lifetime.ApplicationStopping;
            while (!ending.IsCancellationRequested && ParentProcess() == parent)
            {
                await Task.Delay(ParentInterval, time, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            }

            await stop.CancelAsync();
            await app.StopAsync(CancellationToken.None);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static WebApplication Build(string socket, PluginTls? tls, CancellationTokenSource stop)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.Limits.MinRequestBodyDataRate = null;
            kestrel.Limits.MinResponseDataRate = null;
            kestrel.ListenUnixSocket(socket, listener =>
            {
                listener.Protocols = HttpProtocols.Http2;
                if (tls is not null)
                {
                    listener.UseHttps(tls.Options);
                }
            });
        });
        builder.Services.AddSingleton<IHostLifetime>(new NoSignals()).AddSingleton(new ProviderService(stop)).AddRoutingCore();
        builder.Services.AddGrpc(grpc => grpc.EnableDetailedErrors = true);
        WebApplication app = builder.Build();
        app.MapGrpcService<ProviderService>();
        app.MapGrpcService<ControllerService>();
        app.MapGrpcService<HealthService>();
        return app;
    }

    private static string ParentProcess() => File.ReadLines("/proc/self/status").First(line => line.StartsWith("PPid:", StringComparison.Ordinal));

    /// <summary>Replaces the default lifetime, which would end the server at Ctrl-C.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class ControllerService(IHostApplicationLifetime lifetime) : GRPCController.GRPCControllerBase
    {
        public override Task<ShutdownMessage> Shutdown(ShutdownMessage request, ServerCallContext context)
        {
            lifetime.StopApplication();
            return Task.FromResult(new ShutdownMessage());
        }
    }

    private sealed class HealthService : Health.HealthBase
    {
        public override Task<HealthReply> Check(HealthRequest request, ServerCallContext context) =>
            Task.FromResult(new HealthReply { Status = HealthReply.Types.Status.Serving });
    }
}
