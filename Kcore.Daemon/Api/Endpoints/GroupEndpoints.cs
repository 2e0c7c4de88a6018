using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>Serves the routes of groups. All nodes know them, but each node counts only what happened at its own guests.</summary>
internal sealed class GroupEndpoints(GroupService groups, GroupReports reports, CatalogHub catalog, NodeSurvey survey) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Get<ImmutableArray<GroupSummary>>(Viewer, "/v1/groups?guest", "listGroups",
            "Lists the firewall groups. `guest` selects those that limit this guest.")
            .Answers(call => reports.List(call.Text("guest"))).Shows(Shown.Groups),
        Post<CreateGroupRequest, ChangeReceipt>(OperatorOfAll, "/v1/groups?update!&dryRun!", "createGroup", "Creates a firewall group.")
            .Answers((call, request) => groups.CreateAsync(request, call.Flag("update"), call.Flag("dryRun"), IsAdmin(call), call.Token))
            .Shows(Shown.All),
        Get<GroupDetail>(Viewer, "/v1/groups/{name}?local!", "getGroup", "Describes a firewall group with its members, counts and refused connections.")
            .Answers(DescribeAsync).Shows(Shown.Group),
        Patch<SetGroupRequest, ChangeReceipt>(OperatorOfAll, "/v1/groups/{name}?dryRun!", "setGroup",
            "Adds and removes members and rules of a firewall group. The rule `none` removes the present rules of its list. "
            + "The warnings of a dry run name the guests that the change cuts off or opens.")
            .Answers((call, request) => groups.ChangeAsync(call.Name, request, call.Flag("dryRun"), IsAdmin(call), call.Token))
            .Shows(Shown.All),
        Delete<ChangeReceipt>(OperatorOfAll, "/v1/groups/{name}?dryRun!", "deleteGroup",
            "Deletes a firewall group. The warnings of a dry run name the effects.")
            .Answers(call => groups.DeleteAsync(call.Name, call.Flag("dryRun"), call.Token)).Shows(Shown.All),
    ];

    private static bool IsAdmin(ApiCall call) => call.Caller?.Grant is null or { Account.Role: Role.Admin };

    private async Task<GroupDetail> DescribeAsync(ApiCall call)
    {
        GroupDetail own = reports.Describe(call.Name);
        if (call.Flag("local"))
        {
            return own;
        }

        ImmutableArray<NodeReply<GroupDetail>> replies = await survey.AskAsync(
            catalog.Current.Current.Surveyed,
            $"{Routes.Groups}/{Uri.EscapeDataString(own.Name)}?local=true",
            ApiJson.Default.GroupDetail,
            _ => Task.FromResult(own),
            call.Caller,
            call.Token);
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
