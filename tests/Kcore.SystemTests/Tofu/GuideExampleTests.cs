using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;

namespace Kcore.SystemTests.Tofu;

/// <summary>The example of the guide. The other tests of the provider are in the layer slow.</summary>
public sealed class GuideExampleTests(ITestOutputHelper output)
{
    private const string Key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA4ZsNLBfVWUZxyzE/YKnXXZLDtpyBvtUU9jhRDBwS0D me@laptop\n";

    [Fact]
    public Task Three_protected_VMs_are_created_and_a_live_migration_leaves_the_plan_empty() => Workspace.RunAsync(output, RunExampleAsync);

    [Trait("Category", "slow")]
    [Fact]
    public Task The_native_program_does_the_same_from_where_its_package_installs_it() => Workspace.RunAsync(
        output,
        async (cluster, tofu) =>
        {
            string forTerraform = Path.Combine(tofu.Variables["XDG_DATA_DIRS"], "terraform/plugins/registry.terraform.io/kcore/kcore");
            string release = Assert.Single(Directory.GetDirectories(forTerraform, "*+*")).Split('+')[0];
            Assert.All(
                Directory.GetDirectories(forTerraform).Append(release),
                version => Assert.True(File.Exists(Path.Combine(version, "linux_amd64/terraform-provider-kcore"))));
            await RunExampleAsync(cluster, tofu);
        },
        usesPackage: true);

    private static async Task RunExampleAsync(ProtectedCluster cluster, Workspace tofu)
    {
        await tofu.WriteAsync(".ssh/id_ed25519.pub", Key);
        await tofu.WriteAsync("main.tf", Repository.Read("docs/guide/opentofu.md").Split("```hcl\n")[1].Split("```")[0]
            .Replace("debian-13", cluster.Image, StringComparison.Ordinal).Replace("\"2G\"", "\"192M\"", StringComparison.Ordinal));

        await tofu.ApplyAsync();

        JsonNode addresses = await tofu.OutputAsync("addresses");
        Assert.Equal(["web-1", "web-2", "web-3"], addresses.AsObject().Select(vm => vm.Key));
        foreach ((string name, JsonNode? address) in addresses.AsObject())
        {
            await ProtectedCluster.ProtectedAsync(cluster.C, name);
            VmDetail vm = await cluster.C.VmAsync(name);
            Assert.Equal((address!.ToString(), "web"), (vm.Summary.Address, Assert.Single(vm.Groups!.Value).Name));
        }

        (await cluster.C.KctlAsync(["move", "vm", "web-1"], ProtectedCluster.WaitTimeout)).OrThrow();
        await tofu.AssertNoChangesAsync();

        await tofu.DestroyAsync();
        Assert.Empty(await cluster.C.VmsAsync());
    }
}
