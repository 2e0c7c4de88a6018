using System.Globalization;
using Kcore.Daemon.Cluster;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Packaging;

public sealed class PreinstTests : IDisposable
{
    private readonly PackagingTree _tree = new();

    [Theory]
    [InlineData("amd64", "flags : fpu pni ssse3 cx16 sse4_1 popcnt sse4_2", null)]
    [InlineData("amd64", "flags : fpu sse sse2 pni cx16 hypervisor", "this CPU lacks popcnt")]
    [InlineData("arm64", "flags : fpu", null)]
    public async Task The_package_refuses_a_CPU_on_which_its_programs_cannot_start(string architecture, string cpu, string? refusal)
    {
        await File.WriteAllTextAsync(_tree.PathOf("cpuinfo"), cpu + "\n");

        CommandResult result = await _tree.TryAsync(
            $"sed s,/proc/cpuinfo,cpuinfo, \"$SOURCES/packaging/debian/preinst\" | DPKG_MAINTSCRIPT_ARCH={architecture} sh");

        Assert.Equal(refusal is null ? 0 : 1, result.ExitCode);
        Assert.Contains(refusal ?? "", result.Stderr, StringComparison.Ordinal);
    }

    /// <param name="level">Counts from the oldest level. Null for the first release, which prints none.</param>
    [Theory]
    [InlineData("alive", "0.3.0", -1, true)]
    [InlineData("dead", "0.1.0", null, true)]
    [InlineData("alive", "0.4.0", 0, false)]
    [InlineData("left", "0.3.0", -1, false)]
    [InlineData("alive", "", -FeatureLevel.Oldest, false)]
    public async Task The_package_refuses_a_cluster_with_another_node_before_the_last_release(
        string status, string version, int? level, bool isRefused)
    {
        string other = NodeJson("b", status, version, FeatureLevel.Oldest + level);

        CommandResult result = await UpgradeAsync($"[\n{NodeJson("a", "alive", "0.3.0", FeatureLevel.Oldest - 1)},\n{other}\n]\n");

        Assert.Equal(isRefused ? 1 : 0, result.ExitCode);
        string[] parts = [$"\n  b runs version {version}\n", "to 0.4.0 first", "systemctl stop kcored"];
        Assert.All(parts, part => Assert.Equal(isRefused, result.Stderr.Contains(part, StringComparison.Ordinal)));
        Assert.DoesNotContain(" a runs", result.Stderr, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_package_is_installed_while_the_daemon_is_stopped() => (await UpgradeAsync(nodes: null)).OrThrow();

    public void Dispose() => _tree.Dispose();

    private static string NodeJson(string name, string status, string version, int? level) => string.Create(
        CultureInfo.InvariantCulture,
        $$"""
          {
            "name": "{{name}}",
            "status": "{{status}}",
            "version": "{{version}}",{{(level is null ? "" : $"\n    \"featureLevel\": {level},")}}
            "drained": false
          }
        """);

    /// <param name="nodes">What the kctl of node a lists. Null if it reaches no daemon.</param>
    private async Task<CommandResult> UpgradeAsync(string? nodes)
    {
        if (nodes is not null)
        {
            await File.WriteAllTextAsync(_tree.PathOf("status"), "{\n  \"node\": \"a\",\n  \"nodeId\": \"1\"\n}\n");
            await File.WriteAllTextAsync(_tree.PathOf("get"), nodes);
        }

        return await _tree.TryAsync(
            """
            printf '#!/bin/sh\ncat "$1"\n' > kctl
            chmod +x kctl
            PATH=$HOME:$PATH sh "$SOURCES/packaging/debian/preinst" upgrade 0.3.0
            """);
    }
}
