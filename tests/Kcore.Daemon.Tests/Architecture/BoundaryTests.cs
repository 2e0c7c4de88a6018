using System.Reflection;
using Kcore.Client;
using Kcore.Daemon.Tests.Api;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The libraries that kctl and the daemon share depend on neither of the two programs.</summary>
public sealed class BoundaryTests
{
    /// <summary>The routes for a snapshot share the method of the route for its VM.</summary>
    private static readonly Dictionary<string, string> SharedMethods = new(StringComparer.Ordinal)
    {
        ["readSnapshotDisk"] = "readDisk",
        ["getSnapshotUefiVariables"] = "getUefiVariables",
        ["getSnapshotTpm"] = "getTpm",
    };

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
    public void Every_route_has_a_method_of_the_client() => Assert.Empty(DeclaredRoutes.All
        .Select(route => SharedMethods.GetValueOrDefault(route.Id, route.Id))
        .Select(id => char.ToUpperInvariant(id[0]) + id[1..])
        .Except(typeof(KcoreClient).GetMethods().Select(method => method.Name), StringComparer.Ordinal));

    // These files have the name as a User-Agent, or in a command that an error suggests.
    [Fact]
    public void The_daemon_does_not_start_kctl() => Assert.Equal(
        ["DaemonProxy.cs", "KctlCommand.cs", "ProblemVersions.cs", "RequestActors.cs", "SingleAnswer.cs"],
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
