using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

/// <summary>A VM that cannot be created: the message has the cause and the next command, and nothing of the VM remains.</summary>
public sealed class VmRefusalTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    /// <summary>Lines of a snapshot about the image cache, which a failed creation may have filled.</summary>
    private const string ImageCache = "+ file ../data-vm/images/";

    [SkippableFact]
    public async Task A_path_without_an_image_is_refused_with_the_path()
    {
        await ReadyAsync();
        string missing = Path.Combine(Nodes.B.Directory, "missing.img");
        await RefusedAsync(Nodes.B, "lost", missing, "NotFound", 3, missing);
    }

    [SkippableFact]
    public async Task A_name_that_another_node_has_is_refused_with_that_node()
    {
        await ReadyAsync();
        TestVm web = await Nodes.WebAsync();
        KctlResult refused = await Nodes.B.KctlAsync(TestVm.CreateWords(web.Name, VmNodes.Network, Nodes.Image));
        Assert.True(refused.ExitCode == 4, refused.ToString());
        Assert.All(["Error: AlreadyExists: ", web.Name, Nodes.A.Name, "Next: "], text => Assert.Contains(text, refused.Stderr, StringComparison.Ordinal));
        Assert.Equal("Running", (await web.SummaryAsync()).State);
    }

    [SkippableFact]
    public async Task Without_a_hypervisor_the_packages_to_install_are_named()
    {
        await ReadyAsync();
        await RestartAsync(Nodes.C, VmNodes.BiosSettings with { Absent = [RequiresVms.Qemu] });
        try
        {
            await RefusedAsync(Nodes.C, "bare", Nodes.Image, "FailedPrecondition", 4, "no hypervisor is installed", "apt-get install qemu-system-x86 ovmf");
        }
        finally
        {
            await RestartAsync(Nodes.C, VmNodes.BiosSettings);
        }
    }

    [SkippableFact]
    public async Task Without_a_quorum_a_VM_on_an_overlay_is_refused_with_the_nodes_that_are_missing()
    {
        await ReadyAsync();

        // Only voters can be missing, and a node that has just joined does not vote yet.
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "all three vote", async () => (await Nodes.C.ClusterAsync()) is { Source: "leader", Changing: false, Voters.Length: 3 } ? null : "not yet");

        // At once, because the other two would take the vote from a dead node.
        await Task.WhenAll(Nodes.A.KillAsync(), Nodes.B.KillAsync());
        try
        {
            await Until.SeenAsync(TimeSpan.FromSeconds(30), "the remaining node has no quorum", async () =>
                (await Nodes.C.StatusAsync()).Consensus.Quorum ? "it has a quorum" : null);
            await RefusedAsync(Nodes.C, "alone", Nodes.Image, "Unavailable", 11, Nodes.A.Name, Nodes.B.Name);
        }
        finally
        {
            // Start the daemons again for the next test.
            await ReadyAsync();
        }
    }

    [SkippableFact]
    public async Task A_refused_VM_leaves_the_disk_of_an_earlier_one_in_its_place()
    {
        await ReadyAsync();
        LanNode node = Nodes.C;
        TestVm earlier = await TestVm.CreateAsync(node, "survivor", VmNodes.Network, Nodes.Image, "--stopped");
        string files = Path.Combine(node.VmDirectory, "vms", earlier.Name), saved = Path.Combine(node.Directory, "survivor"), disk = Path.Combine(files, "disk0.raw");
        await Until.SeenAsync(TimeSpan.FromSeconds(30), "the daemon has prepared the first start", () =>
            Task.FromResult(File.Exists(Path.Combine(files, "seed.iso")) ? null : "there is no seed"));

        // Only the files are left, as after a new installation of the host. The daemon must not replace any while they are copied.
        node.Pause();
        CommandResult copied = await Command.RunAsync("cp", ["--archive", "--sparse=always", files, saved]);
        node.Resume();
        copied.OrThrow();
        await earlier.DeleteAsync();
        Directory.CreateDirectory(Path.GetDirectoryName(files)!);
        Directory.Move(saved, files);
        DateTime written = File.GetLastWriteTimeUtc(disk);

        await SameRefusalAsync(node, Manifest(earlier.Name, "debain-12"));
        Assert.Equal(written, File.GetLastWriteTimeUtc(disk));

        // Some file systems support this size, and the VM then continues with the disk.
        KctlResult huge = await node.KctlAsync(TestVm.CreateWords(earlier.Name, VmNodes.Network, Nodes.Image, "--disk", "20000", "--stopped"));
        Assert.True(File.Exists(disk), huge.ToString());
        await node.KctlAsync(TestVm.CreateWords(earlier.Name, VmNodes.Network, Nodes.Image, "--stopped"));
        await earlier.DeleteAsync();
    }

    [SkippableFact]
    public async Task A_dry_run_refuses_what_the_real_run_refuses()
    {
        await ReadyAsync();
        TestVm web = await Nodes.WebAsync();
        string yaml = (await web.Node.KctlAsync("get", "vm", web.Name, "-o", "yaml")).OrThrow().Stdout;
        string[] manifests =
        [
            Manifest("outside", Nodes.Image, "192.0.2.7"),
            Manifest("second", Nodes.Image, web.Address),
            Manifest(web.Name.ToUpperInvariant(), Nodes.Image),
            yaml.Replace($"network: {VmNodes.Network}", "network: nowhere", StringComparison.Ordinal),
            yaml.Replace("  disks:\n", "  isos:\n    - image: /no/such.iso\n  disks:\n", StringComparison.Ordinal),
            yaml.Replace("  disks:\n", "  protect: true\n  copyOn: nobody\n  disks:\n", StringComparison.Ordinal),
        ];
        foreach (string manifest in manifests)
        {
            await SameRefusalAsync(web.Node, manifest);
        }
    }

    private static string Manifest(string name, string image, string ip = "null") =>
        $"kind: VM\nmetadata: {{name: {name}}}\nspec: {{cpu: 1, memoryBytes: 192M, storageSizeBytes: 1G, nics: [{{network: {VmNodes.Network}, ip: {ip}}}], disks: [{{image: {image}}}]}}\n";

    /// <summary>Checks that the daemon refuses a manifest in a dry run, and in the same way in a real one.</summary>
    private async Task SameRefusalAsync(LanNode node, string manifest)
    {
        string file = Path.Combine(node.Directory, "refused.yaml");
        await File.WriteAllTextAsync(file, manifest);
        KctlResult dry = await node.KctlAsync("apply", "-f", file, "--dry-run"), real = await node.KctlAsync("apply", "-f", file);
        Output.WriteLine(dry.Stderr);
        Assert.True(dry.ExitCode != 0 && dry.ExitCode == real.ExitCode, $"{dry}\n{real}");
    }

    private static async Task RestartAsync(LanNode node, DaemonSettings settings)
    {
        await node.KillAsync();
        node.Start(settings);
        await node.AnswersAsync();
    }

    private static async Task RefusedAsync(LanNode node, string vm, string image, string category, int exitCode, params string[] texts)
    {
        HostSnapshot before = await HostSnapshot.TakeAsync(node);
        KctlResult refused = await node.KctlAsync(TestVm.CreateWords(vm, VmNodes.Network, image));
        Assert.True(refused.ExitCode == exitCode, refused.ToString());
        Assert.True(texts.Prepend($"Error: {category}: ").Append("Next: ").All(t => refused.Stderr.Contains(t, StringComparison.Ordinal)), refused.ToString());

        KctlResult list = (await node.KctlAsync("get", "vms", "-o", "name")).OrThrow();
        Assert.DoesNotContain(vm, list.Stdout.Split('\n'));
        Assert.DoesNotContain(await node.NicsAsync(VmNodes.Network), n => n.Name == vm);
        Assert.False(Directory.Exists(Path.Combine(node.VmDirectory, "vms", vm)), $"the directory of {vm} is left");
        Assert.False(Directory.Exists(Path.Combine(node.VmSocketDirectory, vm)), $"the sockets of {vm} are left");
        string[] remains = [.. before.DifferencesTo(await HostSnapshot.TakeAsync(node)).Where(l => !l.StartsWith(ImageCache, StringComparison.Ordinal))];
        Assert.True(remains.Length == 0, $"Expected nothing of VM {vm} to remain on {node.Name}:\n{string.Join('\n', remains)}");
    }
}
