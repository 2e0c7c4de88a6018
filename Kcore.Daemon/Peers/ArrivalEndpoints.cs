using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Kcore.Daemon.Peers;

/// <summary>
/// Routes that a node calls to transfer a VM to this one. They are not part of the public API: only other nodes may call them, and requests of users are never
/// forwarded to them.
/// </summary>
internal sealed class ArrivalEndpoints(LocalNode self, VmArrivals arrivals, VmMigrations moves) : INodeEndpoints
{
    public const string Disk = "/disk";
    public const string Copy = "/copy";
    public const string Isos = "/isos", CachedIsos = "/cached-isos";
    public const string Received = "received";
    public const string TakeOver = "/take-over";

    /// <summary>Starts a hypervisor that waits for a running guest.</summary>
    public const string Guest = "/guest";

    /// <summary>Connects to a socket of this hypervisor (<see cref="PeerConnection"/>).</summary>
    public const string Lines = "/lines";

    private const string Root = "/v1/arrivals";

    /// <summary>Limit in bytes. User data may become six times longer when it is encoded as JSON.</summary>
    public const long MaxRecord = 4 * 1024 * 1024;

    public static string PathOf(UInt128 vm) => $"{Root}/{vm.ToString("x32", CultureInfo.InvariantCulture)}";

    public void Map(IEndpointRouteBuilder routes)
    {
        NodeRoutes.Map(routes.MapPost, Root, "", MaxRecord, AnnounceAsync);
        NodeRoutes.Map(routes.MapPost, Root, Disk, null, async (context, id) =>
        {
            await arrivals.ReceiveAsync(id, SlowBodyOf(context), context.RequestAborted, CopyOf(context));
            await ReplyAsync(context, Received, id);
        });
        NodeRoutes.Map(routes.MapPost, Root, Routes.VmSnapshots + "/{snapshot}", null, async (context, id) =>
        {
            await arrivals.ReceiveSnapshotAsync(id, SnapshotOf(context), SlowBodyOf(context), context.RequestAborted);
            await ReplyAsync(context, Received, id);
        });
        NodeRoutes.Map(routes.MapPost, Root, Isos + "/{sha256}", null, (context, id) => ReceiveIsoAsync(context, id, SlowBodyOf(context)));
        NodeRoutes.Map(routes.MapPost, Root, CachedIsos + "/{sha256}", 0, (context, id) => ReceiveIsoAsync(context, id, null));
        NodeRoutes.Map(routes.MapPost, Root, Guest, 0, async (context, id) =>
        {
            await arrivals.StartGuestAsync(id, context.RequestAborted);
            await ReplyAsync(context, "started", id);
        });
        NodeRoutes.Map(routes.MapGet, Root, Lines + "/{line}", 0, (context, id) =>
            arrivals.ServeAsync(
                id, ApiMessage.Value(context, "line"), () => ApiMessage.UpgradeAsync(context, PeerConnection.Protocol), context.RequestAborted));
        NodeRoutes.Map(routes.MapPost, Root, Copy, 0, async (context, id) =>
            await ApiMessage.Reply(context, new CopyOffer(await arrivals.OfferCopyAsync(id)), ReplicaJson.Default.CopyOffer));
        NodeRoutes.Map(routes.MapPost, Root, TakeOver, 0, async (context, id) =>
            await ApiMessage.Reply(context, await moves.TakeOverAsync(await arrivals.TakeOverAsync(id, AttemptOf(context), context.RequestAborted), context.RequestAborted), ApiJson.Default.VmReceipt));
        NodeRoutes.Map(routes.MapDelete, Root, "", 0, async (context, id) =>
        {
            await arrivals.ForgetAsync(id);
            await ReplyAsync(context, "deleted", id);
        });
    }

    /// <summary>Returns a body that may arrive with pauses, because the disk of the sender may be slow. ForwardedRequests closes the connection if the sender is dead.</summary>
    private static Stream SlowBodyOf(HttpContext context)
    {
        if (context.Features.Get<IHttpMinRequestBodyDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = null;
        }

        return context.Request.Body;
    }

    private static MovingSnapshot SnapshotOf(HttpContext context) => new(
        ObjectName.Check(ApiMessage.Value(context, "snapshot"), "snapshot"),
        NumberOf(context, "bytes"),
        DateTimeOffset.FromUnixTimeMilliseconds(NumberOf(context, "createdAt")),
        DisksOf(context));

    private static ImmutableArray<VmDisk> DisksOf(HttpContext context) =>
        [.. SnapshotList.Parse(context.Request.Query["disks"].ToString())?.Disks ?? throw Errors.Invalid("'disks' is no list of disks")];

    private static long NumberOf(HttpContext context, string name) => long.TryParse(context.Request.Query[name], NumberStyles.None, CultureInfo.InvariantCulture, out long number)
        ? number
        : throw Errors.Invalid($"'{name}' is not a number");

    private static UInt128 AttemptOf(HttpContext context) =>
        UInt128.TryParse(context.Request.Query["attempt"], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out UInt128 id)
            ? id
            : throw Errors.Invalid("'attempt' is not a number");

    private static CopyBases? CopyOf(HttpContext context)
    {
        try
        {
            return context.Request.Query["copy"] is [{ } copy] ? JsonSerializer.Deserialize(copy, ReplicaJson.Default.CopyBases) : null;
        }
        catch (JsonException)
        {
            throw Errors.Invalid("'copy' is not a list of stamps");
        }
    }

    private async Task ReceiveIsoAsync(HttpContext context, UInt128 id, Stream? body)
    {
        string sha256 = ApiMessage.Value(context, "sha256");
        MovingIso iso = ImageFolder.IsDigest(sha256) ? new(sha256, NumberOf(context, "bytes")) : throw RouteTable.NoSuchResource();
        await ReplyAsync(context, await arrivals.ReceiveIsoAsync(id, iso, body, context.RequestAborted) ? Received : "missing", id);
    }

    private async Task AnnounceAsync(HttpContext context, UInt128 id)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body, context.RequestAborted);
        IQueryCollection query = context.Request.Query;
        if (VmJson.Read(body.ToArray()) is not { } vm
            || vm.Id != id
            || !NodeId.TryParse((string?)query["from"], out NodeId from)
            || NumbersIn((string?)query["dataBytes"]) is not { } dataBytes
            || dataBytes.Length != vm.Disks.Length + 1
            || !Enum.TryParse(query["architecture"], out Architecture architecture))
        {
            throw Errors.Precondition(
                $"node {self.Name} cannot read the record of the VM: the nodes run different versions", Remedy.ListNodes);
        }

        await ReplyAsync(context, "announced", id, await arrivals.AnnounceAsync(from, vm, dataBytes, architecture, context.RequestAborted));
    }

    /// <summary>Reads numbers that are separated by commas. Returns null if one of them is invalid.</summary>
    private static ImmutableArray<long>? NumbersIn(string? text)
    {
        long?[] numbers = [.. (text ?? "").Split(',').Select(n => long.TryParse(n, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : (long?)null)];
        return Array.TrueForAll(numbers, n => n is not null) ? [.. numbers.OfType<long>()] : null;
    }

    private Task ReplyAsync(HttpContext context, string verb, UInt128 vm, ImmutableArray<string> warnings = default) => ApiMessage.Reply(
        context,
        new ChangeReceipt(verb, "VM", vm.ToString("x32", CultureInfo.InvariantCulture), self.Name) { Warnings = warnings.IsDefaultOrEmpty ? null : warnings },
        ApiJson.Default.ChangeReceipt);
}
