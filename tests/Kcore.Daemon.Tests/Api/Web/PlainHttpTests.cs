using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kcore.Daemon.Api.Web;
using Kcore.TestKit;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Kcore.Daemon.Tests.Api.Web;

public sealed class PlainHttpTests
{
    [Theory]
    [InlineData("node-a:4443", "https://node-a:4443/")]
    [InlineData("192.0.2.1", "https://192.0.2.1:80/")]
    [InlineData("[::1]:8443", "https://[::1]:8443/")]
    [InlineData("", null)]
    [InlineData("node-a@other.example", null)]
    [InlineData("other.example/path", null)]
    [InlineData("node-a\r\nSet-Cookie: a", null)]
    public void The_target_has_only_a_host_and_a_port(string header, string? target) => Assert.Equal(target, PlainHttp.TargetOf(header, isLogin: false, 80));

    [Fact]
    public async Task One_port_serves_TLS_and_redirects_only_browsers_to_it()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        DateTimeOffset start = DateTimeOffset.UnixEpoch;
        using X509Certificate2 certificate = new CertificateRequest("CN=test", key, HashAlgorithmName.SHA256).CreateSelfSigned(start, start.AddYears(100));
        var tls = new TlsHandshakeCallbackOptions
        {
            OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificate = certificate }),
        };
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { Args = [] });
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, listen => PlainHttp.Bypass(listen, Until.Timeout, () => listen.UseHttps(tls))));
        await using WebApplication server = builder.Build();
        server.Run(context => context.Request.IsHttps ? context.Response.WriteAsync($"secure {context.Request.Path}") : PlainHttp.AnswerAsync(context));
        await server.StartAsync();
        var plain = new Uri($"http://127.0.0.1:{new Uri(server.Urls.Single()).Port}/login");
        using var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => certificate.Equals(shown);
        using var client = new HttpClient(handler);

        Assert.Equal("secure /login", await client.GetStringAsync(plain));
        using HttpResponseMessage refused = await client.PostAsync(plain, null);
        Assert.Equal(HttpStatusCode.BadRequest, refused.StatusCode);
    }
}
