using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes of images.</summary>
internal sealed class ImageEndpoints(
    ImageStore images, VmTable vms, VmDisks disks, TargetNode target, NodeProxy proxy, NodeSurvey survey, CatalogHub catalog, LocalNode self, TaskBoard tasks)
    : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<ImageInfo>>(Viewer, "/v1/images?targetNode&all!", "listImages",
            "Lists the images that a node has or can download by name. `all` asks all nodes. Only admins see the images that were not pulled on purpose.")
            .Answers(ListAsync).Through(target.Named("these images")).Shows(Shown.Images),
        Post<PullImageRequest, VmProgress>(Admin, "/v1/images", "pullImage", "Downloads an image, and offers it to operators.")
            .Writes(PullAsync),
        Delete<ChangeReceipt>(Admin, "/v1/images/{name}?targetNode&sha256", "deleteImage",
            "Deletes an image on all nodes, or only on `targetNode`. On all nodes, `sha256` spares other content with its name.")
            .Answers(DeleteAsync).Through(target.Named("this image")),
    ];

    private async Task<ImmutableArray<ImageInfo>> ListAsync(ApiCall call)
    {
        ImageInfo[] own = [.. images.List(onlyOffered: call.Caller is { UserId: ApiCaller.Nobody })];
        if (!call.Flag("all"))
        {
            return [.. own];
        }

        ImmutableArray<NodeReply<ImageInfo[]>> replies = await survey.AskAsync(
            catalog.Current.Current.Gossip.Members.Members, Routes.Images, ApiJson.Default.ImageInfoArray, _ => Task.FromResult(own), call.Caller, call.Token);
        ImageInfo[] listed = [.. replies.SelectMany(r => r.Answer ?? [])];
        HashSet<string> answered = [.. replies.Where(reply => reply.Answer is not null).Select(reply => reply.Node)];
        return
        [
            .. listed,
            .. from held in ClusterImages.Of(catalog.Current.Current).Held
               let image = held.Image
               where !answered.Contains(held.Node) && !listed.Any(other => other.Sha256 == image.Sha256 && image.HasName(other.Name))
               select new ImageInfo(image.Name, image.Sha256, "Unavailable", image.SizeBytes, "", held.Node, null)
               {
                   Kind = image.IsIso ? UploadKinds.Iso : UploadKinds.Disk,
               },
        ];
    }

    private async Task<ChangeReceipt> DeleteAsync(ApiCall call)
    {
        var receipt = new ChangeReceipt("deleted", "Image", call.Name, self.Name);
        if (call.Text("targetNode") is not null || call.Caller?.ForwardedBy is not null)
        {
            images.Delete(call.Name);
            return receipt;
        }

        string[] holders = [.. await images.DeleteEverywhereAsync(call.Name, call.Text("sha256")?.ToLowerInvariant(), call.Token)];
        return holders.Any(node => node != self.Name)
            ? receipt with { Warnings = [$"the deletion covers the copies on {string.Join(", ", holders)}"] }
            : receipt;
    }

    private Task PullAsync(ApiCall call, PullImageRequest body)
    {
        if (target.Other(body.TargetNode) is { } node)
        {
            return proxy.ForwardAsync(call.Http, node, $"image '{body.Image}'", body, ApiJson.Default.PullImageRequest);
        }

        disks.CheckMounted(vms.Current.Current);
        var request = new ImageRequest(body.Image, body.Sha256, body.Format, call.Caller?.ForPaths) { IsRefresh = true };
        string name = ShownUrl.Of(body.Image)?.Split('/')[^1] ?? "";
        return call.FollowAsync(tasks.Start(new TaskPlan("pull", name, $"download image {name}", async (task, token) =>
        {
            CachedImage image = await images.EnsureAsync(request, task.Report, token);
            image = await images.OfferAsync(image, token, keepsName: !body.Image!.Contains('/', StringComparison.Ordinal));
            task.Keep(new VmProgress { Image = images.Describe(image) });
        })));
    }
}
