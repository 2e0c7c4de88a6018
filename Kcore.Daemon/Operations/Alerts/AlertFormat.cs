using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>What one kind of service expects of a webhook.</summary>
/// <param name="Recognises">Whether a URL has the usual form of the service.</param>
/// <param name="Body">Returns JSON, or a string for plain text. It switches markup and mentions off, because texts quote programs and file names.</param>
/// <param name="Confirms">Whether the beginning of an answer with a status of 2xx means that the service has taken the message.</param>
internal sealed record AlertFormat(string Name, Func<Uri, bool> Recognises, Func<AlertMessage, JsonNode> Body, Func<string, bool> Confirms)
{
    public const string Json = "json", Text = "text";

    private const int DiscordBytes = 1900, ChatBytes = 3900;

    /// <summary>The first one that recognises a URL counts.</summary>
    public static ImmutableArray<AlertFormat> All { get; } =
    [
        new(
            "slack",
            url => url.Host == "hooks.slack.com" || Has(url, "/services/T") || url.Segments[^1] == "slack",
            m => new JsonObject { ["text"] = Escaped(m.Text), ["mrkdwn"] = false },
            IsOk),
        new("mattermost", url => url.Segments is [.., "hooks/", { Length: 26 }], m => new JsonObject { ["text"] = Fenced(m, ChatBytes) }, IsOk),
        new(
            "discord",
            url => Has(url, "/api/") && Has(url, "/webhooks/") && url.Segments is [.., "webhooks/", _, _],
            m => new JsonObject { ["content"] = Fenced(m, DiscordBytes), ["allowed_mentions"] = new JsonObject { ["parse"] = new JsonArray() } },
            IsNoPage),
        new(
            "teams",
            url => Has(url, "/triggers/manual/paths/invoke") || url.Host.EndsWith(".webhook.office.com", StringComparison.Ordinal),
            Card,
            answer => answer is "" or "1"),
        new(
            "google-chat",
            url => url.Segments is [.., "spaces/", _, "messages"],
            m => new JsonObject { ["text"] = Fenced(m, ChatBytes).Replace('<', '‹') },
            IsNoPage),
        new(
            "telegram",
            url => url.Segments is [.., ['b', 'o', 't', ..], "sendMessage"],
            m => new JsonObject { ["text"] = FactText.Shortened(m.Text, ChatBytes) },
            answer => IsNoPage(answer) && !answer.Contains("\"ok\":false", StringComparison.Ordinal)),
        new("ntfy", url => url.Host.StartsWith("ntfy.", StringComparison.Ordinal), m => FactText.Shortened(m.Text, ChatBytes)!, IsNoPage),
        new(
            "gotify",
            url => url.Segments[^1] == "message" && url.Query.Contains("token=", StringComparison.Ordinal),
            m => new JsonObject { ["title"] = m.Title, ["message"] = m.Text, ["priority"] = m.Finding?.Severity == FindingInfos.Failure ? 8 : 5 },
            IsNoPage),
        new(Json, _ => true, m => JsonSerializer.SerializeToNode(m, AlertJson.Default.AlertMessage)!, _ => true),
        new(Text, _ => false, m => m.Text, _ => true),
    ];

    /// <summary>An alert without a format keeps the body of the version that has created it.</summary>
    public static AlertFormat Of(CreateAlertRequest stored) => Find(stored.Format ?? (stored.Plain == true ? Text : Json)) ?? Find(Json)!;

    public static AlertFormat? Find(string name) => All.FirstOrDefault(f => f.Name == name);

    private static bool Has(Uri url, string part) => url.AbsolutePath.Contains(part, StringComparison.Ordinal);

    private static bool IsOk(string answer) => answer is "" || answer.Equals("ok", StringComparison.OrdinalIgnoreCase);

    /// <summary>A mistyped path often leads to the start page or the login page of a service.</summary>
    private static bool IsNoPage(string answer) => !answer.StartsWith('<');

    private static string Escaped(string text) =>
        text.Replace("&", "&amp;", StringComparison.Ordinal).Replace("<", "&lt;", StringComparison.Ordinal).Replace(">", "&gt;", StringComparison.Ordinal);

    private static string Fenced(AlertMessage message, int bytes) => $"```\n{FactText.Shortened(message.Text.Replace('`', '\''), bytes)}\n```";

    /// <summary>An Adaptive Card. Unlike a TextBlock, a TextRun is no Markdown.</summary>
    private static JsonObject Card(AlertMessage message)
    {
        IEnumerable<JsonNode> lines = message.Text.Split('\n').Select(line => new JsonObject
        {
            ["type"] = "RichTextBlock",
            ["inlines"] = new JsonArray(new JsonObject { ["type"] = "TextRun", ["text"] = line }),
        });
        var card = new JsonObject { ["type"] = "AdaptiveCard", ["version"] = "1.2", ["body"] = new JsonArray([.. lines]) };
        return new JsonObject
        {
            ["type"] = "message",
            ["attachments"] = new JsonArray(new JsonObject { ["contentType"] = "application/vnd.microsoft.card.adaptive", ["content"] = card }),
        };
    }
}
