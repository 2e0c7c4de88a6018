using System.Reflection;
using Kcore.Client;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The libraries that kctl and the daemon share depend on neither of the two programs.</summary>
public sealed class BoundaryTests
{
    [Theory]
    [InlineData("Kcore.Contracts", "Socket NetworkStream TcpClient UdpClient HttpClient SocketsHttpHandler")]
    [InlineData("Kcore.Contracts", "File Directory FileInfo DirectoryInfo FileSystemInfo DriveInfo FileStream RandomAccess SafeFileHandle")]
    [InlineData("Kcore.Contracts", "Process ProcessStartInfo")]
    [InlineData("Kcore.Client", "Console")]
    [InlineData("Kcore.Transfers", "Console")]
    public void A_library_does_not_use_these_types(string project, string banned) => Assert.Empty(UsesOf(project, banned));

    [Fact]
    public void The_scan_sees_a_use() => Assert.NotEmpty(UsesOf("Kcore.Client", "Socket"));

    [Fact]
    public void Every_method_of_the_client_has_a_caller()
    {
        string sources = string.Concat(Repository.Sources("").Select(Repository.Read));
        Assert.DoesNotContain(
            typeof(KcoreClient).GetTypeInfo().DeclaredMethods,
            method =>
                method is { IsPublic: true, IsSpecialName: false } && !sources.Contains($".{method.Name}", StringComparison.Ordinal));
    }

    // These files have the name as a User-Agent, or in a command that an error suggests.
    [Fact]
    public void The_daemon_does_not_start_kctl() => Assert.Equal(
        ["DaemonProxy.cs", "KctlCommand.cs", "RequestActors.cs"],
        Repository.Sources("Kcore.Daemon").Concat(Repository.Sources("Kcore.Transfers"))
            .Where(path => Repository.Read(path).Replace('/', '"').Contains("\"kctl\"", StringComparison.Ordinal))
            .Select(Path.GetFileName)
            .Order(StringComparer.Ordinal));

    private static IEnumerable<string> UsesOf(string project, string types) =>
        from type in Assembly.Load(project).GetTypes()
        from member in TypeReferences.MembersOf(type)
        where member.DeclaringType is { } used && used.Assembly != type.Assembly && types.Split(' ').Contains(used.Name, StringComparer.Ordinal)
        select $"{type.FullName} uses {member.DeclaringType!.Name}.{member.Name}";
}
