using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Api.Alerts;

/// <summary>Sends HTTP requests. Each method returns the reason of a failure, or null. A reason quotes neither the URL nor the answer.</summary>
internal sealed class Webhook(TimeProvider time)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    public async Task<string?> PostAsync(Uri url, AlertMessage message, bool isPlain, CancellationToken token)
    {
        string body = isPlain ? message.Text : JsonSerializer.Serialize(message, AlertJson.Default.AlertMessage);
        using var content = new StringContent(body, Encoding.UTF8, isPlain ? "text/plain" : "application/json");
        return await SendAsync(HttpMethod.Post, url, content, token);
    }

    public Task<string?> GetAsync(Uri url, CancellationToken token) => SendAsync(HttpMethod.Get, url, null, token);

    private async Task<string?> SendAsync(HttpMethod method, Uri url, HttpContent? content, CancellationToken token)
    {
        using var request = new HttpRequestMessage(method, url) { Content = content };
        request.Headers.UserAgent.Add(new ProductInfoHeaderValue("kcored", null));
        if (url.UserInfo.Length > 0)
        {
            string login = Uri.UnescapeDataString(url.UserInfo.Contains(':', StringComparison.Ordinal) ? url.UserInfo : url.UserInfo + ":");
            request.Headers.Authorization = new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(login)));
        }

        X509ChainPolicy? trust = url.Scheme == Uri.UriSchemeHttps ? HostAuthorities.MakePolicy() : null;

        // A redirect can turn a POST into a GET, whose success would hide the loss of the message.
        using var handler = new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = !url.IsLoopback, ConnectTimeout = Timeout };
        handler.SslOptions.CertificateChainPolicy = trust;
        using var client = new HttpMessageInvoker(handler, disposeHandler: false);
        using var limit = new TimeLimit(Timeout, time, token);
        try
        {
            using HttpResponseMessage response = await client.SendAsync(request, limit.Token);
            return response.IsSuccessStatusCode ? null : $"the server answers with status {response.StatusCode:D}";
        }
        catch (HttpRequestException e)
        {
            return e.InnerException is SocketException or AuthenticationException ? e.InnerException.Message : $"the request failed ({e.HttpRequestError})";
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return $"no answer within {Timeout.TotalSeconds:0} s";
        }
        finally
        {
            foreach (X509Certificate2 authority in trust?.CustomTrustStore ?? [])
            {
                authority.Dispose();
            }
        }
    }
}
