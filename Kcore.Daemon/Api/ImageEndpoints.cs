using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of images. Forwards a request that names another node.</summary>
internal sealed class ImageEndpoints(
    ImageStore images, VmTable vms, VmDisks disks, TargetNode target, NodeProxy proxy, NodeSurvey survey, CatalogHub catalog, LocalNode self, TaskBoard tasks)
    : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Images, target.Serve("these images", ApiMessage.Serve(ApiJson.Default.ImageInfoArray, ListAsync)));
        routes.MapPost(Routes.Images, PullAsync);
        routes.MapDelete(Routes.Images + "/{name}", context =>
        {
            string name = ApiMessage.Value(context, "name");
            if (target.Other(context.Request.Query["targetNode"]) is { } node)
            {
                return proxy.ForwardAsync(context, node, $"image '{name}'");
            }

            images.Delete(name);
            return ApiMessage.Reply(context, new ChangeReceipt("deleted", "Image", name, self.Name), ApiJson.Default.ChangeReceipt);
        });
    }

    /// <summary>Lists the images of this node, or with <c>all=true</c> those of all nodes that answer.</summary>
    private async Task<ImageInfo[]> ListAsync(HttpContext context, CancellationToken token)
    {
        ImageInfo[] own = [.. images.List()];
        return !context.Flag("all") ? own :
        [
            .. (await survey.AskAsync(
                catalog.Current.Current.Gossip.Members.Members, Routes.Images, ApiJson.Default.ImageInfoArray, _ => Task.FromResult(own), ApiCaller.Of(context), token)).SelectMany(r => r.Answer ?? []),
        ];
    }

    /// <summary>
    /// Sends one line for each progress report, then a line with the image or the problem. A refusal before the first line is sent as an HTTP error instead.
    /// </summary>
    private async Task PullAsync(HttpContext context)
    {
        PullImageRequest body = await ApiMessage.Body(context, ApiJson.Default.PullImageRequest);
        if (target.Other(body.TargetNode) is { } node)
        {
            await proxy.ForwardAsync(context, node, $"image '{body.Image}'", body, ApiJson.Default.PullImageRequest);
            return;
        }

        disks.CheckMounted(vms.Current.Current);
        var request = new ImageRequest(body.Image, body.Sha256, body.Format, ApiCaller.Of(context)?.ForPaths) { IsRefresh = true };

        // The query of a URL may be a secret, and every user sees the task.
        string name = body.Image?.Split('?')[0].Split('/')[^1] ?? "";
        await ProgressLines.FollowAsync(context, tasks.Start(new TaskPlan("pull", name, $"download image {name}", async (task, token) =>
        {
            CachedImage image = await images.EnsureAsync(request, task.Report, token);
            task.Keep(new VmProgress { Image = new ImageInfo(image.Name, image.Sha256, "Ready", image.SizeBytes, image.Source, self.Name, image.PulledAt) });
        })));
    }
}
