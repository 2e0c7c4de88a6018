using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using static Kcore.Daemon.Api.Requests.Audience;
using static Kcore.Daemon.Api.Requests.Declaration;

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
        Delete<ChangeReceipt>(Admin, "/v1/images/{name}?targetNode", "deleteImage", "Deletes an image.")
            .Answers(call => Remove(call.Name)).Through(target.Named("this image")),
    ];

    private async Task<ImmutableArray<ImageInfo>> ListAsync(ApiCall call)
    {
        ImageInfo[] own = [.. images.List(onlyOffered: call.Caller is { UserId: ApiCaller.Nobody })];
        if (!call.Flag("all"))
        {
            // An older node discards an answer with a member that it does not know.
            bool mayBeOlder = call.Caller?.ForwardedBy is not null && catalog.Current.Current.AnyLacks(Feature.ImageKinds);
            return [.. own.Select(image => mayBeOlder ? image with { Kind = null } : image)];
        }

        ImmutableArray<NodeReply<ImageInfo[]>> replies = await survey.AskAsync(
            catalog.Current.Current.Gossip.Members.Members, Routes.Images, ApiJson.Default.ImageInfoArray, _ => Task.FromResult(own), call.Caller, call.Token);
        return [.. replies.SelectMany(r => r.Answer ?? [])];
    }

    private ChangeReceipt Remove(string name)
    {
        images.Delete(name);
        return new ChangeReceipt("deleted", "Image", name, self.Name);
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
            images.Offer(image);
            task.Keep(new VmProgress { Image = images.Describe(image) });
        })));
    }
}
