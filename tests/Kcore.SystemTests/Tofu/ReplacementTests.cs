using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Tofu;

[Trait("Category", "slow")]
public sealed class ReplacementTests(ITestOutputHelper output)
{
    private const string DataDisks = """{ name = "wal", size_bytes = "2M" }, { name = "data", size_bytes = "2M" }""";
    private const string Stopped = "desired_state = \"stopped\"\n";

    private static readonly string[] Apply = ["apply", "-auto-approve"];

    [Fact]
    public Task The_successor_has_the_data_disks_after_a_shutdown_and_no_other_VM_changes() => RunAsync(async (cluster, tofu, next) =>
    {
        string more = "protect = true\n", app = $$"""
            resource "kcore_vm" "app" {
              name      = "app"
              disks     = [{ image = "{{cluster.Image}}" }]
              nics      = [{ network = "{{Network}}", ip = "10.92.0.8" }]
              user_data = "#cloud-config\n# ${kcore_vm.db.address}"
              {{Stopped}}
            }
            """;
        await tofu.ConfigureAsync(Vm(cluster.Image, more + $"target_node = \"{cluster.A.Name}\"") + app);
        await tofu.ApplyAsync();
        await ProtectedAsync(cluster.A, "db");
        await MarkAsync(cluster);
        (await cluster.C.KctlAsync(["snapshot", "vm", "db", "--name", "before"], WaitTimeout)).OrThrow();

        await tofu.ConfigureAsync(Vm(next, more) + app);
        string planned = await tofu.RunAsync("plan", "-out=saved"), applied = await tofu.RunAsync("apply", "saved");

        Assert.Contains("1 added, 0 changed, 1 destroyed", applied, StringComparison.Ordinal);
        Assert.Matches("(?s)loses: the boot disk, the snapshot 'before'.*to the new VM: wal, data", planned);
        Assert.DoesNotContain("read back", applied, StringComparison.Ordinal);
        Assert.Equal(["wal", "data"], await MarksAsync(cluster));
        Assert.Equal("Running", (await cluster.A.VmAsync("db")).Summary.State);
        await ProtectedAsync(cluster.A, "db");
        await tofu.AssertNoChangesAsync();

        await tofu.DestroyAsync();
        Assert.Equal(2, (await cluster.A.EventsAsync()).Count(e => e.Type == "VmStopped"));
    });

    [Fact]
    public Task The_disks_outlast_a_failed_creation_and_a_taint_but_pass_to_no_later_VM() => RunAsync(async (cluster, tofu, next) =>
    {
        await tofu.ConfigureAsync(Vm(cluster.Image, Stopped + $"target_node = \"{cluster.A.Name}\""));
        await tofu.ApplyAsync();
        await MarkAsync(cluster);

        await tofu.ConfigureAsync(Vm("/${terraform_data.late.id}", Stopped) + "resource \"terraform_data\" \"late\" {}");
        await tofu.AssertRefusedAsync("does not exist", Apply);
        await tofu.ConfigureAsync(Vm(next, Stopped));
        Assert.Contains("unfinished replacement", await tofu.ApplyAsync(), StringComparison.Ordinal);
        Assert.Equal(["wal", "data"], await MarksAsync(cluster));

        await tofu.RunAsync("taint", "kcore_vm.db");
        await tofu.ConfigureAsync(Vm(next, Stopped + $"target_node = \"{cluster.B.Name}\"\ncopy_on = \"{cluster.A.Name}\""));
        await tofu.ApplyAsync();
        Assert.Equal(cluster.B.Name, (await cluster.C.VmAsync("db")).Summary.Node);
        Assert.Equal(["wal", "data"], await MarksAsync(cluster));

        await tofu.DestroyAsync();
        Assert.Contains("--from db-wal --name wal", await tofu.ApplyAsync(), StringComparison.Ordinal);
        Assert.Equal(["", ""], await MarksAsync(cluster));
    });

    [Fact]
    public Task A_VM_survives_a_successor_that_would_fail_and_another_kind_of_digest() => RunAsync(async (cluster, tofu, next) =>
    {
        byte[] content = await File.ReadAllBytesAsync(cluster.Image);
        string first = Vm(cluster.Image, Stopped, Convert.ToHexString(SHA256.HashData(content))), wrong = new('0', 128);
        await tofu.ConfigureAsync(first);
        await tofu.ApplyAsync();
        string? id = (await cluster.C.VmAsync("db")).InstanceId;

        (string Config, string Reason)[] mistakes =
        [
            (Vm(cluster.Image, Stopped, wrong), "another digest"),
            (Vm(next, Stopped).Replace("10.92.", "10.25.", StringComparison.Ordinal), "10.25.0.9"),
            (Vm(next, "").Replace("192M", "15T", StringComparison.Ordinal), "memory"),
            (Vm(next + "x", "description = timestamp()"), "does not exist"),
            (Vm("https://127.0.0.1:1/image", Stopped, wrong), "127.0.0.1"),
            (Vm(next, "lifecycle { create_before_destroy = true }"), "create_before_destroy"),
        ];
        foreach ((string config, string reason) in mistakes)
        {
            await tofu.ConfigureAsync(config);
            await tofu.AssertRefusedAsync(reason, Apply);
        }

        await tofu.ConfigureAsync(first);
        await tofu.AssertNoChangesAsync();
        await tofu.ConfigureAsync(Vm(cluster.Image, Stopped + "user_data = \"\"", Convert.ToHexString(SHA512.HashData(content))));
        await tofu.ApplyAsync();
        await tofu.AssertNoChangesAsync();
        Assert.Equal(id, (await cluster.C.VmAsync("db")).InstanceId);
    });

    [Fact]
    public Task A_NIC_takes_the_id_of_its_network_and_the_first_of_two_is_removed() => RunAsync(async (cluster, tofu, _) =>
    {
        await tofu.ConfigureAsync(Lab("110, 111"));
        await tofu.ApplyAsync();
        VmDetail before = await cluster.C.VmAsync("db");

        await tofu.ConfigureAsync(Lab("111"));
        await tofu.ApplyAsync();

        Assert.Equal(before.Nics[1].Mac, Assert.Single((await cluster.C.VmAsync("db")).Nics).Mac);
        await tofu.AssertNoChangesAsync();

        string Lab(string hosts) => $$"""
            resource "kcore_network" "lab" {
              name       = "lab"
              gateway_ip = "10.96.0.1"
            }
            resource "kcore_vm" "db" {
              name  = "db"
              disks = [{ image = "{{cluster.Image}}" }]
              nics  = [for host in [{{hosts}}] : { network = kcore_network.lab.id, ip = "10.96.0.${host}", publish = ["8${host}:80"] }]
              {{Stopped}}
            }
            """;
    });

    [Fact]
    public Task A_network_that_overlaps_its_predecessor_is_refused_without_a_trace() => RunAsync(async (_, tofu, _) =>
    {
        await tofu.ConfigureAsync(Lab("lab"));
        await tofu.ApplyAsync();

        await tofu.ConfigureAsync(Lab("next"));
        await tofu.AssertRefusedAsync("overlaps", Apply);

        await tofu.ConfigureAsync(Lab("lab"));
        await tofu.AssertNoChangesAsync();

        static string Lab(string name) => $$"""
            resource "kcore_network" "lab" {
              name       = "{{name}}"
              gateway_ip = "10.96.0.1"
              lifecycle { create_before_destroy = true }
            }
            """;
    });

    private static string Vm(string image, string more, string? digest = null) => $$"""
        resource "kcore_vm" "db" {
          name               = "db"
          cpu                = 1
          memory_bytes       = "192M"
          storage_size_bytes = "64M"
          disks              = [{ image = "{{image}}", sha256 = {{(digest is null ? "null" : $"\"{digest}\"")}} }, {{DataDisks}}]
          nics               = [{ network = "{{Network}}", ip = "10.92.0.9" }]
          {{more}}
        }

        """;

    /// <summary>Writes the name of each data disk into it.</summary>
    private static async Task MarkAsync(ProtectedCluster cluster)
    {
        foreach (VmDiskInfo disk in (await cluster.C.VmAsync("db")).Disks.Skip(1))
        {
            await using var file = new StreamWriter(File.Open(disk.Path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite));
            file.BaseStream.Position = ByteSize.MiB;
            await file.WriteAsync(disk.Name);
        }
    }

    private static async Task<IEnumerable<string>> MarksAsync(ProtectedCluster cluster) =>
        (await cluster.C.VmAsync("db")).Disks.Skip(1).Select(disk => TextIn(disk.Path));

    /// <param name="test">Also gets the path of a second image.</param>
    private Task RunAsync(Func<ProtectedCluster, Workspace, string, Task> test) => Workspace.RunAsync(output, (cluster, tofu) =>
    {
        string next = Path.Combine(cluster.Lan.Directory, "next.raw");
        BootSector.WriteImage(next);
        return test(cluster, tofu, next);
    });
}
