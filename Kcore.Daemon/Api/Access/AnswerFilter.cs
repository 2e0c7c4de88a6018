using System.Collections.Immutable;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kcore.Contracts;

namespace Kcore.Daemon.Api.Access;

/// <summary>Removes from answers what an account may not see. It works on JSON, because the answer of a newer node can have unknown members.</summary>
internal static partial class AnswerFilter
{
    /// <returns>Null if the account sees everything. The function returns null to drop a line.</returns>
    public static Func<JsonNode, JsonNode?>? For(Account account, Type? answer) => answer switch
    {
        _ when account.Role == Role.Admin => null,
        _ when answer == typeof(ImmutableArray<ImageInfo>) || answer == typeof(StatusReport) || answer == typeof(DoctorReport) => CutUrls,
        _ when answer == typeof(VmDetail) && account.Role == Role.Viewer => Edit(RemoveSecrets),
        _ when answer == typeof(EventInfo) => e => account.Covers(VmOfEvent(e)) ? CutUrls(e) : null,
        _ when answer == typeof(ImmutableArray<VmSummary>) || answer == typeof(ImmutableArray<NicInfo>) => Edit(all => Keep(account, all, "name")),
        _ when answer == typeof(SnapshotReport) => Edit(report => Keep(account, report["snapshots"], "vm")),
        _ when answer == typeof(DiskReport) => Edit(report => Keep(account, report["disks"], "vm")),
        _ when answer == typeof(EventReport) => Edit(report => Keep(account, report["events"], VmOfEvent)),
        _ when answer == typeof(TaskReport) => Edit(report => Keep(account, report["tasks"], VmOfTask)),
        _ when answer == typeof(UsageReport) => Edit(report => Items(report["nodes"]).ForEach(node => Keep(account, node["guests"], "name"))),
        _ when answer == typeof(ImmutableArray<BackupSummary>) => Edit(all => Items(all).ForEach(schedule => Keep(account, schedule["vms"], "vm"))),
        _ => null,
    };

    private static Func<JsonNode, JsonNode?> Edit(Action<JsonNode> edit) => answer =>
    {
        edit(answer);
        return CutUrls(answer);
    };

    private static string? VmOfEvent(JsonNode e) => (string?)e["details"]?["vm"];

    private static string? VmOfTask(JsonNode task) => AccessRules.IsVmTask((string?)task["kind"]) ? (string?)task["subject"] : null;

    private static List<JsonObject> Items(JsonNode? list) => [.. list?.AsArray().OfType<JsonObject>() ?? []];

    private static void Keep(Account account, JsonNode? list, string member) => Keep(account, list, item => (string?)item[member]);

    private static void Keep(Account account, JsonNode? list, Func<JsonNode, string?> vmOf) =>
        list?.AsArray().RemoveAll(item => item is null || !account.Covers(vmOf(item)));

    private static void RemoveSecrets(JsonNode vm)
    {
        if (vm["spec"] is JsonObject spec)
        {
            spec.Remove("userData");
            spec.Remove("passwordHash");
        }
    }

    /// <summary>Removes the user and the query from URLs, because both can be credentials. Reasons and events quote the URLs of images.</summary>
    private static JsonNode? CutUrls(JsonNode? node) => node switch
    {
        JsonObject members => new JsonObject(
            members.Select(m => KeyValuePair.Create(m.Key, m.Key == "description" ? m.Value?.DeepClone() : CutUrls(m.Value)))),
        JsonArray items => new JsonArray(items.Select(CutUrls).ToArray()),
        JsonValue value when value.TryGetValue(out string? text) => (JsonNode)Url().Replace(text, "https://${place}"),
        _ => node?.DeepClone(),
    };

    [GeneratedRegex(@"https://([^\s/?]*@)?(?<place>[^\s?]*)(\?\S*)?", RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Url();
}
