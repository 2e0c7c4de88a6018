using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;

namespace Kcore.Daemon.Requests;

/// <summary>Removes from an answer what a viewer or an operator may not see. It works on JSON, because a newer node can send unknown members.</summary>
/// <returns>Null to drop a line.</returns>
internal delegate JsonNode? AnswerFilter(Sight sight, JsonNode answer);

/// <summary>The filters that routes can name.</summary>
internal static class Shown
{
    /// <summary>For an answer that has no secrets and no guests of others. It need not be JSON.</summary>
    public static readonly AnswerFilter All = (_, answer) => answer;

    /// <summary>A list of VMs or NICs.</summary>
    public static AnswerFilter Guests => Edit((sight, all) => Keep(sight, all, "name"));

    public static AnswerFilter Vm => (sight, vm) =>
        Edit(GroupFilter.EditVm)(sight, sight.Account.Role == Role.Viewer ? WithoutSecrets(vm) : vm);

    public static AnswerFilter Specs => (sight, report) =>
    {
        if (sight.Account.Role == Role.Viewer)
        {
            Items(report["vms"]).ForEach(vm => WithoutSecrets(vm));
        }

        return Edit((_, _) => Keep(sight, report["vms"], "name"))(sight, report);
    };

    public static AnswerFilter Images => (_, all) => WithShownUrls(all);

    public static AnswerFilter Disks => Edit((sight, report) => Keep(sight, report["disks"], disk => (string?)(disk["vm"] ?? disk["formerVm"])));

    public static AnswerFilter Snapshots => Edit((sight, report) => Keep(sight, report["snapshots"], "vm"));

    public static AnswerFilter Event => (sight, item) => sight.Account.Covers(VmOfEvent(item)) ? WithShownUrls(item) : null;

    public static AnswerFilter Events => Edit((sight, report) => Keep(sight, report["events"], VmOfEvent));

    /// <summary>An incident can name the VMs of others, so its events take its place.</summary>
    public static AnswerFilter Timeline => Edit((sight, report) =>
    {
        IEnumerable<JsonNode> entries =
            from entry in Items(report["entries"])
            from item in Items(entry["incident"]?["events"]).Prepend(entry["event"]!)
            where sight.Account.Covers(VmOfEvent(item))
            select new JsonObject { ["event"] = item.DeepClone() };
        report["entries"] = new JsonArray([.. entries]);
    });

    public static AnswerFilter Tasks =>
        Edit((sight, report) => Keep(sight, report["tasks"], task => Sight.IsVmTask((string?)task["kind"]) ? (string?)task["subject"] : null));

    public static AnswerFilter Usage => EditEach("nodes", (sight, node) =>
    {
        Keep(sight, node["guests"], "name");
        node.AsObject().Remove("storages");
    });

    public static AnswerFilter Schedules => EditEach(null, (sight, schedule) =>
    {
        Keep(sight, schedule["vms"], "vm");
        Keep(sight, schedule["spec"]?["vms"], vm => (string?)vm);
    });

    public static AnswerFilter Networks => EditEach(null, (sight, network) => KeepOwnRules(sight, network["spec"]?["publish"]));

    public static AnswerFilter Ports => Edit((sight, all) => Keep(sight, all, port => (string?)(port["guest"] ?? port["target"])));

    public static AnswerFilter Network => Edit((sight, network) =>
    {
        KeepOwnRules(sight, network["published"]);
        Keep(sight, network["publishedUrls"], port => TargetOf(port["port"]));
        Keep(sight, network["floatingAddresses"], "nic");
        foreach (JsonObject node in Items(network["nodes"]))
        {
            PruneText(sight, node, "reason");
        }
    });

    public static AnswerFilter Node => Edit((sight, node) =>
    {
        Prune(sight, node["warnings"]);
        PruneText(sight, node, "next");
        Items(node["networks"]).ForEach(network => PruneText(sight, network, "reason"));
    });

    /// <summary>The addresses of others stay in the list, so that a user can choose a free one.</summary>
    public static AnswerFilter Addresses => Edit((sight, report) =>
    {
        foreach (JsonObject lease in Items(report["leases"]).Concat(Items(report["parked"])))
        {
            if ((string?)lease["nic"] is { } nic && !sight.Account.Covers(nic))
            {
                lease["nic"] = "-";
            }
        }
    });

    public static AnswerFilter Groups => EditEach(null, GroupFilter.EditSummary);

    public static AnswerFilter Group => Edit(GroupFilter.EditDetail);

    public static AnswerFilter Findings => Edit(EditFindings);

    public static AnswerFilter Status => Edit((sight, status) =>
    {
        EditFindings(sight, status["findings"]);
        EditSummary(sight, status["summary"]);
        Prune(sight, status["degraded"]);
        PruneLists(sight, status["dataplane"]);
        PruneText(sight, status, "next");
    });

    public static AnswerFilter Doctor => EditEach("checks", PruneLists);

    private static AnswerFilter Edit(Action<Sight, JsonNode> edit) => (sight, answer) =>
    {
        if (sight.Account.Vms is not null)
        {
            edit(sight, answer);
        }

        return WithShownUrls(answer);
    };

    /// <param name="list">The member that has the items. Null if the answer is the list.</param>
    private static AnswerFilter EditEach(string? list, Action<Sight, JsonNode> edit) =>
        Edit((sight, answer) => Items(list is null ? answer : answer[list]).ForEach(item => edit(sight, item)));

    private static void KeepOwnRules(Sight sight, JsonNode? rules) => Keep(sight, rules, TargetOf);

    /// <summary>Both forms of a forwarded port end with <c>NIC:PORT</c>.</summary>
    private static string? TargetOf(JsonNode? rule) => ((string?)rule)?.Split(':', ' ') is [.., var nic, _] ? nic : null;

    private static void EditFindings(Sight sight, JsonNode? findings)
    {
        foreach (JsonObject finding in Items(findings).Where(f => f["vms"] is not null || f["details"] is not null))
        {
            Keep(sight, finding["vms"], "name");
            Prune(sight, finding["consequences"]);

            // A line can have the VMs of several teams.
            IEnumerable<string> fates =
                from vm in Items(finding["vms"])
                where vm["text"] is not null && (string?)vm["state"] != "unprotected"
                select $"{vm["text"]}{(vm["action"]?["command"] is { } command ? $": {command}" : "")}";
            IEnumerable<string> following = (finding["consequences"] as JsonArray ?? []).Select(text => $"Also: {text}");
            finding["details"] = new JsonArray([.. fates.Concat(following).Select(line => (JsonNode)line)]);
        }

        (findings as JsonArray)?.RemoveAll(finding => MayKnowAll(sight, finding) is { } mayKnow ? !mayKnow : NamesOthers(sight, finding));
    }

    /// <summary>An entry combines findings. Unless the account may know all their objects, only the lines without others stay.</summary>
    private static void EditSummary(Sight sight, JsonNode? summary)
    {
        foreach (JsonObject entry in Items(summary))
        {
            Keep(sight, entry["vms"], "name");
            if (MayKnowAll(sight, entry) == true)
            {
                continue;
            }

            bool isOfOthers = entry["details"] is JsonArray { Count: > 0 } lines && lines.All(line => NamesOthers(sight, line));
            entry.Remove("involves");
            PruneLists(sight, entry);
            if (isOfOthers || NamesOthers(sight, entry))
            {
                summary!.AsArray().Remove(entry);
            }
        }
    }

    /// <returns>Null if the finding does not list its objects.</returns>
    private static bool? MayKnowAll(Sight sight, JsonNode? finding) =>
        (finding?["involves"] as JsonArray)?.All(subject => sight.MayKnow((string?)subject ?? ""));

    private static string? VmOfEvent(JsonNode e) => (string?)e["details"]?["vm"];

    public static List<JsonObject> Items(JsonNode? list) => [.. (list as JsonArray)?.OfType<JsonObject>() ?? []];

    public static void Keep(Sight sight, JsonNode? list, string member) => Keep(sight, list, item => (string?)item[member]);

    private static void Keep(Sight sight, JsonNode? list, Func<JsonNode, string?> vmOf) =>
        (list as JsonArray)?.RemoveAll(item => item is null || !sight.Account.Covers(vmOf(item)));

    /// <summary>Removes the items that name a guest of others anywhere.</summary>
    private static void Prune(Sight sight, JsonNode? list) => (list as JsonArray)?.RemoveAll(item => NamesOthers(sight, item));

    private static void PruneLists(Sight sight, JsonNode? owner)
    {
        foreach ((_, JsonNode? member) in owner as JsonObject ?? [])
        {
            Prune(sight, member);
        }

        PruneText(sight, owner, "next");
    }

    private static void PruneText(Sight sight, JsonNode? owner, string member)
    {
        if (owner is JsonObject members && NamesOthers(sight, members[member]))
        {
            members.Remove(member);
        }
    }

    private static bool NamesOthers(Sight sight, JsonNode? node) => node switch
    {
        JsonObject members => members.Any(member => NamesOthers(sight, member.Value)),
        JsonArray items => items.Any(item => NamesOthers(sight, item)),
        JsonValue value => value.TryGetValue(out string? text) && sight.NamesOthers(text),
        _ => false,
    };

    private static JsonNode WithoutSecrets(JsonNode vm)
    {
        if (vm["spec"] is JsonObject spec)
        {
            spec.Remove("userData");
            spec.Remove("passwordHash");
        }

        return vm;
    }

    /// <summary>
    /// The spec of a VM has whole URLs, and so have old stored texts. Free texts of users stay, because clients send them back.
    /// </summary>
    private static JsonNode? WithShownUrls(JsonNode? node) => node switch
    {
        JsonObject members => new JsonObject(members.Select(m => KeyValuePair.Create(
            m.Key, m.Key is "description" or "labels" or "userData" or "sshKeys" ? m.Value?.DeepClone() : WithShownUrls(m.Value)))),
        JsonArray items => new JsonArray(items.Select(WithShownUrls).ToArray()),
        JsonValue value when value.TryGetValue(out string? text) => (JsonNode)ShownUrl.Of(text),
        _ => node?.DeepClone(),
    };
}
