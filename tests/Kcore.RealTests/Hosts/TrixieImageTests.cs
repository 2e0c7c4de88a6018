using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Hosts;

/// <summary>Boots no host, so it also serves to build the image in advance.</summary>
[Collection(OwnHosts.Name)]
public sealed class TrixieImageTests
{
    [Fact]
    public async Task The_image_of_Debian_13_has_QEMU_10_which_runs_on_this_machine()
    {
        Skip.For(RealCluster.WhyNot);
        HostQemu qemu = await HostQemu.ChooseAsync(await RealImage.PrepareAsync(DebianRelease.Trixie));

        string version = await Command.OutputAsync(qemu.Words[0], [.. qemu.Words[1..], "-version"]);

        Assert.StartsWith("QEMU emulator version 10.", version, StringComparison.Ordinal);
    }
}
