using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane.Facts;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using static Kcore.Daemon.Api.ApiMessage;

namespace Kcore.Daemon.Api;

/// <summary>Serves the routes of groups. All nodes know them, but each node counts only what happened at its own guests.</summary>
internal sealed class GroupEndpoints(GroupService groups, GroupReports reports, CatalogHub catalog, NodeSurvey survey) : IApiEndpoints
{
    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet(Routes.Groups, context => Reply(context, reports.List(), ApiJson.Default.ImmutableArrayGroupSummary));
        routes.MapPost(Routes.Groups, Serve(ApiJson.Default.CreateGroupRequest, ApiJson.Default.ChangeReceipt, (context, request, token) =>
            groups.CreateAsync(request, context.Flag("update"), context.Flag("dryRun"), token)));
        routes.MapGet(Routes.Groups + "/{name}", Serve(ApiJson.Default.GroupDetail, (context, token) => DescribeAsync(context, Value(context, "name"), token)));
        routes.MapDelete(Routes.Groups + "/{name}", Serve(ApiJson.Default.ChangeReceipt, (context, token) => groups.DeleteAsync(Value(context, "name"), token)));
    }

    private async Task<GroupDetail> DescribeAsync(HttpContext context, string name, CancellationToken token)
    {
        GroupDetail own = reports.Describe(name);
        if (context.Flag("local"))
        {
            return own;
        }

        ImmutableArray<NodeReply<GroupDetail>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed,
            $"{Routes.Groups}/{Uri.EscapeDataString(own.Name)}?local=true",
            ApiJson.Default.GroupDetail,
            _ => Task.FromResult(own),
            ApiCaller.Of(context),
            token);
        GroupDetail[] answers = [.. replies.Select(r => r.Answer).OfType<GroupDetail>()];
        return own with
        {
            Rules = Sum(own.Rules, a => a.Rules),
            Outgoing = own.Outgoing is { } outgoing ? Sum(outgoing, a => a.Outgoing ?? []) : null,
            Refused = [.. answers.SelectMany(a => a.Refused).OrderByDescending(r => r.Last).ThenBy(r => r.At, StringComparer.Ordinal)],
            Unanswered = [.. replies.Select(r => r.Failure).OfType<string>()],
        };

        ImmutableArray<GroupRuleCount> Sum(ImmutableArray<GroupRuleCount> rules, Func<GroupDetail, ImmutableArray<GroupRuleCount>> of) =>
            [.. rules.Select(r => r with { Admitted = answers.SelectMany(a => of(a)).Where(o => o.Rule == r.Rule).Sum(o => o.Admitted) })];
    }
}
