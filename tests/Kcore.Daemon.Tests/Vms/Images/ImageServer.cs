using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Images;

/// <summary>An HTTPS server on loopback with its own certificate.</summary>
internal sealed class ImageServer : IAsyncDisposable
{
    private readonly X509Certificate2 _certificate = MakeCertificate();
    private readonly WebApplication _app;

    private ImageServer()
    {
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen =>
        {
            listen.Protocols = HttpProtocols.Http1;
            listen.UseHttps(_certificate);
        }));
        _app = builder.Build();
        _app.Run(ServeAsync);
    }

    /// <summary>The served files, by path.</summary>
    public ConcurrentDictionary<string, ServedFile> Files { get; } = new(StringComparer.Ordinal);

    public static async Task<ImageServer> StartAsync()
    {
        var server = new ImageServer();
        await server._app.StartAsync();
        return server;
    }

    public Uri Url(string path)
    {
        string address = _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.Single();
        return new Uri($"https://localhost:{new Uri(address).Port}{path}");
    }

    public string CertificatePem => _certificate.ExportCertificatePem();

    /// <summary>A handler that trusts only this server.</summary>
    public SocketsHttpHandler Trusting()
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.Add(_certificate);
        return new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = policy } };
    }

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        _certificate.Dispose();
    }

    private Task ServeAsync(HttpContext context)
    {
        if (Files.TryGetValue(context.Request.Path.Value!, out ServedFile? file))
        {
            return file.ServeAsync(context);
        }

        context.Response.StatusCode = 404;
        return Task.CompletedTask;
    }

    private static X509Certificate2 MakeCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("localhost");
        request.CertificateExtensions.Add(names.Build());
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        return request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
    }
}

/// <summary>A file of an <see cref="ImageServer"/>. It can simulate the faults of real servers.</summary>
internal sealed class ServedFile(byte[] content)
{
    private const int Piece = 64 * 1024;

    private readonly ConcurrentQueue<long?> _requests = new();

    public byte[] Content { get; set; } = content;

    public DateTimeOffset? LastModified { get; set; } = new DateTimeOffset(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    public string? ETag { get; set; }

    public bool HasRanges { get; set; } = true;

    /// <summary>True if the response does not state its length.</summary>
    public bool IsChunked { get; set; }

    public string? RedirectsTo { get; set; }

    /// <summary>For each of the next responses, the number of bytes after which the connection breaks.</summary>
    public ConcurrentQueue<int> Breaks { get; } = new();

    /// <summary>Responses wait for this task before they send their last byte.</summary>
    public Task Release { get; set; } = Task.CompletedTask;

    /// <summary>Called with the number of each request before it is answered.</summary>
    public Action<int> OnRequest { get; set; } = _ => { };

    /// <summary>The first byte that each request asked for, or null for requests without a range.</summary>
    public long?[] Requests => [.. _requests];

    public async Task ServeAsync(HttpContext context)
    {
        Microsoft.AspNetCore.Http.Headers.RequestHeaders wanted = context.Request.GetTypedHeaders();
        long? from = wanted.Range?.Ranges.Single().From;
        _requests.Enqueue(from);
        OnRequest(_requests.Count);
        if (RedirectsTo is { } elsewhere)
        {
            context.Response.Redirect(elsewhere);
            return;
        }

        byte[] body = Content;
        string? validator = ETag ?? LastModified?.ToString("R", CultureInfo.InvariantCulture);
        int begin = 0;
        if (HasRanges && from is { } start && (!context.Request.Headers.TryGetValue("If-Range", out var condition) || condition == validator))
        {
            if (start >= body.Length)
            {
                context.Response.StatusCode = 416;
                context.Response.Headers.ContentRange = $"bytes */{body.Length}";
                return;
            }

            begin = (int)start;
            context.Response.StatusCode = 206;
            context.Response.Headers.ContentRange = $"bytes {begin}-{body.Length - 1}/{body.Length}";
        }

        if (ETag is not null)
        {
            context.Response.Headers.ETag = ETag;
        }
        else if (LastModified is not null)
        {
            context.Response.Headers.LastModified = validator;
        }

        context.Response.ContentLength = IsChunked ? null : body.Length - begin;
        int end = Breaks.TryDequeue(out int length) ? begin + length : body.Length;
        for (int at = begin; at < end; at += Piece)
        {
            if (at + Piece >= body.Length)
            {
                await Release.WaitAsync(context.RequestAborted);
            }

            await context.Response.Body.WriteAsync(body.AsMemory(at, Math.Min(Piece, end - at)), context.RequestAborted);
        }

        if (end < body.Length)
        {
            await context.Response.Body.FlushAsync(context.RequestAborted);
            context.Abort();
        }
    }
}
