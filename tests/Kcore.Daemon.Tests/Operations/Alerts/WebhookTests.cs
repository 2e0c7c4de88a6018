using System.Net;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Alerts;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Operations.Alerts;

/// <summary>What each service gets, and which of its answers count as success. The server is one on the loopback device.</summary>
public sealed class WebhookTests
{
    private static readonly AlertMessage Message = AlertMessage.Test("1", "ops", "n1", DateTimeOffset.UnixEpoch) with { Text = "<!here> `disk`" };

    [Theory]
    [InlineData("https://hooks.slack.com/services/T0/B0/x", "slack", """{"text":"&lt;!here&gt; `disk`","mrkdwn":false}""")]
    [InlineData("https://chat.example.org/hooks/abcdefghijklmnopqrstuvwxyz", "mattermost", """{"text":"```\n<!here> 'disk'\n```"}""")]
    [InlineData("https://discord.com/api/webhooks/1/x", "discord", """{"content":"```\n<!here> 'disk'\n```","allowed_mentions":{"parse":[]}}""")]
    [InlineData("https://chat.googleapis.com/v1/spaces/A/messages?key=k", "google-chat", """{"text":"```\n‹!here> 'disk'\n```"}""")]
    [InlineData("https://api.telegram.org/bot1:x/sendMessage?chat_id=1", "telegram", """{"text":"<!here> `disk`"}""")]
    [InlineData("https://ntfy.sh/ops", "ntfy", "\"<!here> `disk`\"")]
    [InlineData("https://push.example.org/message?token=A", "gotify", """{"title":"Kcore: test message","message":"<!here> `disk`","priority":5}""")]
    [InlineData("https://flow.example.org/workflows/1/triggers/manual/paths/invoke?sig=x", "teams", """
        {"type":"message","attachments":[{"contentType":"application/vnd.microsoft.card.adaptive","content":{"type":"AdaptiveCard","version":"1.2",
        "body":[{"type":"RichTextBlock","inlines":[{"type":"TextRun","text":"<!here> `disk`"}]}]}}]}
        """)]
    public void The_URL_chooses_the_body(string url, string name, string body)
    {
        AlertFormat format = AlertFormat.All.First(f => f.Recognises(new Uri(url)));

        Assert.Equal((name, JsonNode.Parse(body)!.ToJsonString()), (format.Name, format.Body(Message).ToJsonString()));
    }

    [Theory]
    [InlineData(null, "json")]
    [InlineData(true, "text")]
    public void An_alert_of_an_older_version_keeps_its_body(bool? plain, string format) =>
        Assert.Equal(format, AlertFormat.Of(new CreateAlertRequest("ops", "https://hooks.slack.com/services/T0/B0/x") { Plain = plain }).Name);

    [Theory]
    [InlineData("slack", 200, "ok", true)]
    [InlineData("slack", 200, "<html>", false)]
    [InlineData("mattermost", 200, "<html>", false)]
    [InlineData("discord", 204, "", true)]
    [InlineData("teams", 202, "", true)]
    [InlineData("teams", 200, "Webhook message delivery failed", false)]
    [InlineData("telegram", 200, """{"ok":true}""", true)]
    [InlineData("telegram", 200, """{"ok":false}""", false)]
    [InlineData("gotify", 200, "<html>", false)]
    [InlineData("json", 200, "<html>", true)]
    [InlineData("json", 302, "", false)]
    public async Task Each_format_has_its_test_of_success(string format, int status, string answer, bool isDelivered) => Assert.Equal(
        isDelivered, await AnsweredAsync(status, answer, (hook, url) => hook.PostAsync(url, Message, AlertFormat.Find(format)!, default)) is null);

    [Fact]
    public async Task A_refusal_has_the_pause_and_shows_the_answer_only_to_admins()
    {
        DeliveryFailure? failure = await AnsweredAsync(429, "slow down", (hook, url) => hook.PostAsync(url, Message, AlertFormat.Find("json")!, default));

        Assert.Equal(new DeliveryFailure("the server answers with status 429") { Answer = "slow down", RetryAfter = TimeSpan.FromSeconds(30) }, failure);
    }

    [Fact]
    public async Task A_heartbeat_to_an_unknown_id_fails() =>
        Assert.NotNull(await AnsweredAsync(200, "OK (not found)", (hook, url) => hook.GetAsync(url, default)));

    private static async Task<DeliveryFailure?> AnsweredAsync(int status, string answer, Func<Webhook, Uri, Task<DeliveryFailure?>> send)
    {
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication server = builder.Build();
        server.Run(context =>
        {
            (context.Response.StatusCode, context.Response.Headers.RetryAfter) = (status, "30");
            return answer is "" ? Task.CompletedTask : context.Response.WriteAsync(answer);
        });
        await server.StartAsync();
        return await send(new Webhook(TimeProvider.System), new Uri(server.Urls.Single()));
    }
}
