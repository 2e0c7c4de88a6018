using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>Why a receiver has not accepted a message.</summary>
/// <param name="Reason">It quotes only the host of the URL, and not the answer, so every user may see it.</param>
internal sealed record DeliveryFailure(string Reason)
{
    /// <summary>The beginning of the answer. It may repeat the secret of the URL, so only admins see it.</summary>
    public string? Answer { get; init; }

    /// <summary>How long the receiver wants no further message.</summary>
    public TimeSpan? RetryAfter { get; init; }

    /// <summary>Whether the receiver may accept a message with other content.</summary>
    public bool IsAboutContent { get; init; }

    public string ForAdmin => Answer is null ? Reason : $"{Reason}: {Answer}";
}

/// <summary>Sends HTTP requests. Each method returns null on success.</summary>
internal sealed class Webhook(TimeProvider time)
{
    private const int AnswerBytes = 200;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15), RetryAfterMax = TimeSpan.FromHours(1);

    public async Task<DeliveryFailure?> PostAsync(Uri url, AlertMessage message, AlertFormat format, CancellationToken token)
    {
        JsonNode body = format.Body(message);
        using StringContent content = body is JsonValue text
            ? new StringContent((string)text!, Encoding.UTF8, "text/plain")
            : new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        return await SendAsync(HttpMethod.Post, url, content, format.Confirms, token);
    }

    /// <summary>Sends a heartbeat. For an unknown id, Healthchecks answers 200 with "OK (not found)" (https://healthchecks.io/docs/http_api/).</summary>
    public Task<DeliveryFailure?> GetAsync(Uri url, CancellationToken token) =>
        SendAsync(HttpMethod.Get, url, null, answer => answer != "OK (not found)", token);

    private async Task<DeliveryFailure?> FailureOfAsync(HttpResponseMessage response, Func<string, bool> confirms, CancellationToken token)
    {
        byte[] beginning = new byte[AnswerBytes];
        int length = 0;
        try
        {
            await using Stream body = await response.Content.ReadAsStreamAsync(token);
            length = await body.ReadAtLeastAsync(beginning, beginning.Length, throwOnEndOfStream: false, token);
        }
        catch (IOException)
        {
            // The status decides.
        }

        string answer = AlertMessage.OneLine(Encoding.UTF8.GetString(beginning, 0, length)).Trim();
        TimeSpan? wait = response.Headers.RetryAfter is { } retry ? retry.Delta ?? (retry.Date - time.GetUtcNow()) : null;
        string reason = response.IsSuccessStatusCode ? "the server does not confirm it" : $"the server answers with status {response.StatusCode:D}";
        return response.IsSuccessStatusCode && confirms(answer) ? null : new DeliveryFailure(reason)
        {
            Answer = answer is "" ? null : answer,
            RetryAfter = wait > RetryAfterMax ? RetryAfterMax : wait,
            IsAboutContent = response.StatusCode is HttpStatusCode.BadRequest or HttpStatusCode.RequestEntityTooLarge or HttpStatusCode.UnprocessableEntity,
        };
    }

    private async Task<DeliveryFailure?> SendAsync(HttpMethod method, Uri url, HttpContent? content, Func<string, bool> confirms, CancellationToken token)
    {
        using var request = new HttpRequestMessage(method, url) { Content = content };

        // A redirect can turn a POST into a GET, whose success would hide the loss of the message.
        using var client = new InternetClient(url, followsRedirects: false, time);
        using var limit = new TimeLimit(Timeout, time, token);
        try
        {
            using HttpResponseMessage response = await client.SendAsync(request, limit.Token);
            return await FailureOfAsync(response, confirms, limit.Token);
        }
        catch (HttpRequestException e)
        {
            return new(e.Message);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return new($"{url.Authority} does not answer within {Timeout.TotalSeconds:0} s");
        }
    }
}
