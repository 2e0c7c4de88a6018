using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Cluster;

/// <summary>A command can be sent to any node, which forwards it to the node that the command names.</summary>
public sealed class ForwardingTests
{
    private const UnixFileMode Everybody = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.OtherRead | UnixFileMode.OtherWrite;

    [Fact]
    public async Task Images_of_another_node_are_managed_from_here_and_only_root_may_name_its_files()
    {
        Requires.Kernel();
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img"), "needs the program qemu-img (./dev setup installs it)");
        await using NodeLan lan = await NodeLan.CreateAsync(2);
        LanNode here = lan.Nodes[0], there = lan.Nodes[1];
        here.Start();
        there.Start(new DaemonSettings { Join = [here.Address] });
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
        string image = Path.Combine(there.Directory, "tiny.raw");
        await File.WriteAllBytesAsync(image, [.. Enumerable.Range(0, 1 << 20).Select(i => (byte)(i * 31))]);
        string[] pull = ["pull", "image", image, "--target-node", there.Name];

        File.SetUnixFileMode(here.Socket, Everybody);
        CommandResult refused = await Command.RunAsync(
            "setpriv", ["--reuid=65534", "--regid=65534", "--clear-groups", Binaries.Ctl, .. pull], new Dictionary<string, string>(StringComparer.Ordinal) { ["KCORE_SOCKET"] = here.Socket });
        Assert.True(refused.ExitCode != 0, refused.ToString());
        Assert.DoesNotContain("tiny", (await there.KctlAsync("get", "images", "-o", "name")).OrThrow().Stdout, StringComparison.Ordinal);

        (await here.KctlAsync(pull)).OrThrow();

        Assert.Contains("tiny", (await there.KctlAsync("get", "images", "-o", "name")).OrThrow().Stdout, StringComparison.Ordinal);
        Assert.Contains("tiny", (await here.KctlAsync("get", "images", "-o", "name", "--target-node", there.Name)).OrThrow().Stdout, StringComparison.Ordinal);
        Assert.DoesNotContain("tiny", (await here.KctlAsync("get", "images", "-o", "name")).OrThrow().Stdout, StringComparison.Ordinal);

        await Until.SeenAsync("the image of a silent node is unavailable", async () =>
        {
            there.Pause();
            string images = (await here.KctlAsync("get", "images")).Stdout;
            there.Resume();
            return images.Contains("Unavailable", StringComparison.Ordinal) ? null : images;
        });
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
        await there.KillAsync();
        KctlResult down = await here.KctlAsync("get", "images", "--target-node", there.Name);
        Assert.Contains($"node {there.Name} cannot be reached; nothing was changed", down.Stderr, StringComparison.Ordinal);
        await DeletionHoldsAsync(here, there);
    }

    private static async Task DeletionHoldsAsync(LanNode here, LanNode dead)
    {
        Assert.Matches($"tiny.raw +Unavailable .* {dead.Name}", (await here.KctlAsync("get", "images")).OrThrow().Stdout);
        Assert.Contains($"answers: {dead.Name}", (await here.KctlAsync("pull", "image", "tiny.raw")).Stderr, StringComparison.Ordinal);
        (await here.KctlAsync("delete", "image", "tiny.raw")).OrThrow();
        Assert.DoesNotContain("tiny", (await here.KctlAsync("get", "images")).OrThrow().Stdout, StringComparison.Ordinal);

        dead.Start(dead.Settings);
        await Until.SeenAsync("the node that has returned removes the image", () =>
            Task.FromResult(Directory.GetFiles(Path.Combine(dead.VmDirectory, "images"), "*.raw").FirstOrDefault()));
    }
}
