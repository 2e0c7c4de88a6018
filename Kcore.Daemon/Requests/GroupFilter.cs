using System.Text.Json.Nodes;
using Kcore.Daemon.Accounts;

namespace Kcore.Daemon.Requests;

/// <summary>
/// Hides the guests of other teams in firewall groups. A rule or a member loses only its name, because a shorter list would say
/// something false, such as that nobody may connect.
/// </summary>
internal static class GroupFilter
{
    public static void EditVm(Sight sight, JsonNode vm) =>
        Shown.Items(vm["groups"]).Concat(Shown.Items(vm["inheritedGroups"])).ToList().ForEach(group => MaskRules(sight, group));

    public static void EditSummary(Sight sight, JsonNode group)
    {
        MaskRules(sight, group["spec"]);
        Mask(group["spec"]?["members"], sight.ShownMember);
        (group["unmatched"] as JsonArray)?.RemoveAll(member => !sight.Overlaps((string?)member ?? ""));
    }

    public static void EditDetail(Sight sight, JsonNode group)
    {
        EditSummary(sight, group);
        int all = Shown.Items(group["members"]).Count;
        Shown.Keep(sight, group["members"], "name");
        int hidden = all - Shown.Items(group["members"]).Count;
        if (hidden > 0)
        {
            group["hiddenNics"] = hidden;
        }

        Shown.Keep(sight, group["ports"], "guest");
        Shown.Items(group["patterns"]).ForEach(pattern => Mask(pattern, "member", sight.ShownMember));
        Shown.Items(group["rules"]).Concat(Shown.Items(group["outgoing"])).ToList().ForEach(rule => Mask(rule, "rule", sight.ShownRule));
        (group["refused"] as JsonArray)?.RemoveAll(refused => !sight.Account.Covers((string?)refused?[EndsOf(refused).Own]));
        Shown.Items(group["refused"]).ForEach(refused => MaskOtherEnd(sight, refused));
    }

    private static (string Own, string Other) EndsOf(JsonNode refused) => refused["isOutgoing"] is null ? ("at", "from") : ("from", "at");

    private static void MaskOtherEnd(Sight sight, JsonObject refused)
    {
        string other = EndsOf(refused).Other;
        if (sight.IsOfOthers((string?)refused[other] ?? ""))
        {
            (refused[other], refused["next"]) = (Sight.Hidden, "");
            refused.Remove("rule");
        }
    }

    private static void MaskRules(Sight sight, JsonNode? spec)
    {
        Mask(spec?["allow"], sight.ShownRule);
        Mask(spec?["outgoing"], sight.ShownRule);
    }

    private static void Mask(JsonObject owner, string member, Func<string, string> shown) =>
        owner[member] = shown((string?)owner[member] ?? "");

    private static void Mask(JsonNode? list, Func<string, string> shown)
    {
        for (int index = 0; list is JsonArray texts && index < texts.Count; index++)
        {
            texts[index] = shown((string?)texts[index] ?? "");
        }
    }
}
