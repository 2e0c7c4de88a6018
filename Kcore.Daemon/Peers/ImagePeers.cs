using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Images;
using Kcore.Gossip;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Peers;

/// <summary>Asks other nodes for the images that they offer.</summary>
internal sealed class ImagePeers(
    LocalNode self, NodeIdentity identity, CatalogHub catalog, ClusterLoop cluster, NodeSurvey survey, NodeProxy proxy, TimeProvider time)
    : IImagePeers
{
    private readonly long _started = time.GetTimestamp();
    private readonly bool _hadPeers = identity.RememberedContacts().Count > 0;

    public ClusterImages Known => ClusterImages.Of(catalog.Current.Current);

    public Task CatchUpAsync(CancellationToken token) =>
        _hadPeers && MissingNodes.Grace - time.GetElapsedTime(_started) is { Ticks: > 0 } left
            ? catalog.Current.WhenAsync(now => now.Gossip.HasAgreed, left, time, token)
            : Task.CompletedTask;

    /// <remarks>After a restart, the members lack the nodes that are down, but the catalog has them.</remarks>
    public Task DeleteAsync(string deletion, long edition, CancellationToken token) =>
        catalog.Current.Current.View.Origins.Keys.Any(origin => origin != self.Id)
            ? ClusterSetting.SetAsync(self, cluster, catalog, deletion, edition.ToString(CultureInfo.InvariantCulture), token)
            : Task.CompletedTask;

    public async Task<ImmutableArray<OfferedImage>> FindAsync(string name, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<NodeReply<OfferedImage>> replies = await survey.AskAsync(
            now.Gossip.Members.Members.Where(m => m.Id != self.Id && m.Status == MemberStatus.Alive && !now.IsWitness(m.Id)),
            OfferedImageEndpoints.PathOf(name),
            ImageJson.Default.OfferedImage,
            _ => throw new InvalidOperationException("this node is not asked"),
            caller: null,
            token);
        return [.. replies.Select(reply => reply.Answer).OfType<OfferedImage>()];
    }

    public async Task ReadAsync(OfferedImage offer, Func<Stream, Task> read, CancellationToken token)
    {
        NodeId node = catalog.Current.Current.FindNode(offer.Node) ?? throw Errors.Unavailable("it has left the cluster");
        string path = $"{OfferedImageEndpoints.PathOf(offer.Image.Names[0].Name)}/{offer.Image.Sha256}";
        await using NodeAnswer answer = await proxy.RequestAsync(node, HttpMethod.Get, path, null, null, token);
        await read(answer.Response.IsSuccessStatusCode ? answer.Body : throw Errors.Unavailable("it can no longer send the image"));
    }
}

/// <summary>The routes on which other nodes find and fetch the offered images of this node.</summary>
internal sealed class OfferedImageEndpoints(ImageStore images) : INodeEndpoints
{
    private const string Root = "/v1/offered-images";

    public static string PathOf(string name) => $"{Root}/{Uri.EscapeDataString(name)}";

    public void Map(IEndpointRouteBuilder routes)
    {
        RequestDelegate describe = context => ApiMessage.Reply(context, Find(context).Offer, ImageJson.Default.OfferedImage), send = SendAsync;
        routes.MapGet(Root + "/{name}", describe);
        routes.MapGet(Root + "/{name}/{sha256}", send);
    }

    private (OfferedImage Offer, string Path) Find(HttpContext context) =>
        ApiCaller.Of(context)?.ForwardedBy is null ? throw RouteTable.NoSuchResource() : images.Offered(ApiMessage.Value(context, "name"));

    private async Task SendAsync(HttpContext context)
    {
        (OfferedImage offer, string path) = Find(context);
        if (offer.Image.Sha256 != ApiMessage.Value(context, "sha256"))
        {
            throw Errors.NotFound("the image was replaced");
        }

        try
        {
            await DiskBlocks.SendAsync(path, context.Response.Body, report: null, context.RequestAborted);
        }
        catch (FileNotFoundException)
        {
            throw Errors.NotFound("the image was deleted");
        }
    }
}
