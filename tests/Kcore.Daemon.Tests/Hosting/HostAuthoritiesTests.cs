using System.Security.Authentication;
using Kcore.Client;
using Kcore.Daemon.Tests.Vms.Images;

namespace Kcore.Daemon.Tests.Hosting;

public sealed class HostAuthoritiesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-authorities-").FullName;

    private string Absent => Path.Combine(_directory, "absent");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_server_is_trusted_if_its_authority_is_in_the_file()
    {
        await using ImageServer server = await ImageServer.StartAsync();
        string bundle = Write("bundle.crt", server.CertificatePem);

        Assert.Equal("hello", await ReadAsync(server, bundle, Absent));
    }

    [Fact]
    public async Task A_server_is_trusted_if_its_authority_is_in_the_directory_beside_copies_and_other_files()
    {
        await using ImageServer server = await ImageServer.StartAsync();
        File.CreateSymbolicLink(Path.Combine(_directory, "0a775a30.0"), Write("own.pem", server.CertificatePem));
        File.CreateSymbolicLink(Path.Combine(_directory, "gone.pem"), Absent);
        Write("README", "no certificate");
        Write("broken.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");

        Assert.Equal("hello", await ReadAsync(server, Absent, $"{Absent}:{_directory}"));
        Assert.Single(HostAuthorities.MakePolicy(Absent, _directory).CustomTrustStore);
    }

    [Fact]
    public async Task A_server_with_an_unknown_authority_is_refused()
    {
        await using ImageServer server = await ImageServer.StartAsync();

        HttpRequestException refused = await Assert.ThrowsAsync<HttpRequestException>(() => ReadAsync(server, Absent, Absent));

        Assert.IsType<AuthenticationException>(refused.InnerException);
    }

    private static async Task<string> ReadAsync(ImageServer server, string file, string directory)
    {
        server.Files["/file"] = new ServedFile("hello"u8.ToArray());
        using var client = new HttpClient(new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = HostAuthorities.MakePolicy(file, directory) } });
        return await client.GetStringAsync(server.Url("/file"));
    }

    private string Write(string name, string content)
    {
        string path = Path.Combine(_directory, name);
        File.WriteAllText(path, content);
        return path;
    }
}
