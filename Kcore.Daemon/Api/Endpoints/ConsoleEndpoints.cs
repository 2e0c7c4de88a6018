using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Hosting;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of serial consoles and screens.</summary>
/// <param name="consoles">The consoles of running VMs.</param>
/// <param name="directories">Locates the console log of a VM, which exists even if the VM does not run.</param>
/// <param name="time">The clock.</param>
/// <param name="daemon">Ends consoles and followed logs when the daemon stops, because they have no limit of their own.</param>
internal sealed class ConsoleEndpoints(
    VmRoutes vmRoutes, LocalVms locals, ConsoleHub consoles, VmDirectories directories, TimeProvider time, IHostApplicationLifetime daemon) : IApiEndpoints
{
    private const int PieceBytes = 16 * 1024;

    /// <summary>The interval at which a followed log is checked for new output.</summary>
    private static readonly TimeSpan FollowPause = TimeSpan.FromMilliseconds(250);

    public IEnumerable<ApiRoute> Declare() =>
    [
        Upgrade(Operator, "/v1/vms/{name}/console", "openConsole",
            "Connects to the serial line, beginning with its last 64 KiB. The protocol is `kcore-console`.")
            .Writes(call => AttachAsync(call.Http, locals.Find(call.Name).Name)).Through(vmRoutes.OwnerAsync),
        Upgrade(Operator, "/v1/vms/{name}/screen", "openScreen", "Connects to the VNC console by RFB. The protocol is `kcore-screen`.")
            .Writes(call => ScreenAsync(call.Http, locals.Find(call.Name))).Through(vmRoutes.OwnerAsync),
        Get<Stream>(Operator, "/v1/vms/{name}/log?follow!", "getVmLog", "Returns the output of the serial line.")
            .Writes(call => LogAsync(call.Http, locals.Find(call.Name).Name)).Through(vmRoutes.OwnerAsync),
    ];

    /// <summary>Serves <c>GET /v1/vms/{name}/console</c>: sends the latest output, then connects the client with the serial line.</summary>
    private async Task AttachAsync(HttpContext context, string vm)
    {
        if (context.Features.Get<IHttpUpgradeFeature>() is not { IsUpgradableRequest: true } upgrade || context.Request.Headers.Upgrade != Routes.ConsoleProtocol)
        {
            throw Errors.Invalid($"the console needs a connection that changes to '{Routes.ConsoleProtocol}'", Remedy.OpenConsole(vm));
        }

        ConsoleConnection line = consoles.Find(vm)
            ?? throw Errors.Precondition(
                $"VM '{vm}' does not run, so it has no console", Remedy.Start(vm), $"what it wrote before: kctl console vm {vm} --log");
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, daemon.ApplicationStopping);
        context.Response.Headers.Upgrade = Routes.ConsoleProtocol;
        await using Stream user = await upgrade.UpgradeAsync();
        using ConsoleClient client = line.Attach();
        await client.ServeAsync(user, ended.Token);
    }

    /// <summary>Serves <c>GET /v1/vms/{name}/screen</c>: connects the client with the screen, the keyboard and the mouse of the VM.</summary>
    private async Task ScreenAsync(HttpContext context, VmRecord vm)
    {
        if (vm.Os is null)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' has no VNC console, because it was created from the image of a disk",
                Remedy.OpenConsole(vm.Name), "it gets one with its first ISO file: kctl set vm --iso");
        }

        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, daemon.ApplicationStopping);
        await using Stream screen = await OpenScreenAsync(vm, ended.Token);
        await using Stream user = await ApiMessage.UpgradeAsync(context, Routes.ScreenProtocol, Remedy.OpenVnc(vm.Name));
        await Splice.RunAsync(user, screen, ended.Token);
    }

    /// <summary>
    /// Serves <c>GET /v1/vms/{name}/log</c>: sends the stored output, and with <c>follow=true </c> also new output, even after a restart of the VM.
    /// </summary>
    private async Task LogAsync(HttpContext context, string vm)
    {
        var log = new ConsoleLog(directories.Of(vm).ConsoleLog);
        bool follow = context.Flag("follow");
        context.Response.ContentType = "application/octet-stream";
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, daemon.ApplicationStopping);
        CancellationToken token = ended.Token;
        try
        {
            await using (Stream? old = log.OpenOld())
            {
                await SendAsync(old, 0, context.Response, token);
            }

            long sent = 0;
            while (true)
            {
                await using (Stream? current = log.OpenCurrent())
                {
                    // Start again at 0 if the file is shorter than before: it was rotated, or the VM was created again.
                    sent = await SendAsync(current, current is not null && current.Length < sent ? 0 : sent, context.Response, token);
                }

                if (!follow)
                {
                    return;
                }

                await context.Response.Body.FlushAsync(token);
                await Task.Delay(FollowPause, time, token);
            }
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // The client closed the connection, or the daemon stops.
        }
    }

    private async Task<Stream> OpenScreenAsync(VmRecord vm, CancellationToken token)
    {
        try
        {
            return await Platform.Host.Current.ConnectAsync(directories.Of(vm).Screen, token);
        }
        catch (IOException)
        {
            throw consoles.Find(vm.Name) is null
                ? Errors.Precondition($"VM '{vm.Name}' does not run, so its VNC console is off", Remedy.Start(vm.Name))
                : Errors.Precondition($"VM '{vm.Name}' gets its VNC console when it starts the next time", Remedy.Restart(vm.Name));
        }
    }

    /// <returns>The position in the file after the last byte sent.</returns>
    private static async Task<long> SendAsync(Stream? file, long from, HttpResponse response, CancellationToken token)
    {
        if (file is null)
        {
            return 0;
        }

        file.Position = from;
        byte[] piece = new byte[PieceBytes];
        while (await file.ReadAsync(piece, token) is > 0 and var read)
        {
            await response.Body.WriteAsync(piece.AsMemory(0, read), token);
        }

        return file.Position;
    }
}
