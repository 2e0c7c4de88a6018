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

    public void Dispose() => _tree.Dispose();
}
