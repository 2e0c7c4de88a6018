using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Tofu;

/// <summary>The life of each resource. The tests read the results with kctl, because an empty plan alone does not prove a change.</summary>
[Trait("Category", "slow")]
public sealed class ResourceTests(ITestOutputHelper output)
{
    private const string Hash = "$6$saltsalt$0123456789012345678901234567890123456789";

    private static readonly (string Address, string Id)[] All =
        [("kcore_backup_schedule.nightly", "nightly"), ("kcore_firewall_group.db", "db"), ("kcore_network.shop", "shop"), ("kcore_vm.db", "db")];

    [Fact]
    public Task Every_resource_is_created_changed_imported_and_destroyed() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        await tofu.ConfigureAsync(Everything(cluster, isChanged: false));
        string applied = await tofu.ApplyAsync();
        Assert.DoesNotContain(Hash, applied, StringComparison.Ordinal);
        Assert.Contains("backup schedule 'nightly' cannot work on node", applied, StringComparison.Ordinal);
        await tofu.AssertNoChangesAsync();
        VmDetail before = await cluster.C.VmAsync("db");
        Assert.Equal((cluster.A.Name, "8080:db:80/tcp", Hash), (before.Summary.Node, Assert.Single(before.Published!.Value).Rule, before.Spec!.PasswordHash));

        await tofu.ConfigureAsync(Everything(cluster, isChanged: true));
        Assert.Equal(All.Select(resource => $"{resource.Address}: update"), await tofu.ChangesAsync());
        await tofu.ApplyAsync();
        VmDetail after = await cluster.C.VmAsync("db");
        Assert.Equal((before.InstanceId, cluster.B.Name, 2, null), (after.InstanceId, after.Summary.Node, after.Summary.Cpu, after.Summary.Description));
        Assert.Equal((600, null), (before.Spec.ShutdownTimeoutSeconds, after.Spec!.ShutdownTimeoutSeconds));
        Assert.Equal(("prod", "!", 2), (after.Summary.Labels!["env"], after.Spec!.PasswordHash, after.Nics.Length));
        Assert.Equal([("disk0", 2 * ByteSize.GiB), ("logs", ByteSize.GiB)], after.Disks.Select(disk => (disk.Name!, disk.SizeBytes)));
        Assert.Equal(("5353:db:53/udp", "any:22"), (Assert.Single(after.Published!.Value).Rule, Assert.Single(after.Groups!.Value[0].Allow!.Value)));
        Assert.True((await cluster.C.DescribeNetworkAsync("shop")).Dhcp);
        Assert.Equal(3, Assert.Single(await cluster.C.SchedulesAsync()).Spec.KeepDaily);
        Assert.Contains("db-data", (await cluster.C.KctlAsync("get", "disks")).Stdout, StringComparison.Ordinal);
        await tofu.AssertNoChangesAsync();

        await tofu.RunAsync(["state", "rm", .. All.Select(resource => resource.Address)]);
        await tofu.WriteAsync("imports.tf", string.Concat(All.Select(resource => $"import {{\n to = {resource.Address}\n id = \"{resource.Id}\"\n}}\n")));
        Assert.Contains("4 imported, 0 added, 0 changed, 0 destroyed", await tofu.ApplyAsync(), StringComparison.Ordinal);
        await tofu.AssertNoChangesAsync();

        (await cluster.C.KctlAsync("set", "vm", "db", "--cpus", "3")).OrThrow();
        (await cluster.C.KctlAsync("set", "network", "shop", "--adopt", "off")).OrThrow();
        (await cluster.C.KctlAsync("set", "schedule", "nightly", "--keep-daily", "9")).OrThrow();
        (await cluster.C.KctlAsync("delete", "group", "db")).OrThrow();
        Assert.Equal(
            ["kcore_backup_schedule.nightly: update", "kcore_firewall_group.db: create", "kcore_network.shop: update", "kcore_vm.db: update"],
            await tofu.ChangesAsync());

        await tofu.DestroyAsync();
        Assert.Equal($"{ProtectedCluster.Network}\n", (await cluster.C.KctlAsync("get", "networks", "-o", "name")).Stdout);
        Assert.Empty(await cluster.C.VmsAsync());
        Assert.Empty(await cluster.C.SchedulesAsync());
    });

    [Fact]
    public Task A_VM_is_replaced_only_if_the_plan_says_so_and_refusals_come_first() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        string image = Path.Combine(cluster.Lan.Directory, "base"), other = cluster.Image;
        BootSector.WriteImage(image);
        (await cluster.C.KctlAsync("pull", "image", image)).OrThrow();
        await TestVm.CreateAsync(cluster.C, "by-hand", ProtectedCluster.Network, other, "--stopped");
        await tofu.ConfigureAsync(Vm("by-hand", other));
        await tofu.AssertRefusedAsync("VM 'by-hand' exists already", "apply", "-auto-approve");

        await tofu.ConfigureAsync(Vm("app", "base"));
        await tofu.ApplyAsync();
        string? id = (await cluster.C.VmAsync("app")).InstanceId;
        await File.AppendAllTextAsync(image, new string('\0', 512));
        (await cluster.C.KctlAsync("pull", "image", image)).OrThrow();
        await tofu.AssertNoChangesAsync();

        await tofu.ConfigureAsync(Vm("app", "base", size: "512M"));
        await tofu.AssertRefusedAsync("shrink");
        await tofu.ConfigureAsync(Vm("app", "no-such-image"));
        await tofu.AssertRefusedAsync("no-such-image");

        await tofu.ConfigureAsync(Vm("renamed", "base"));
        await tofu.ApplyAsync();
        Assert.Equal(id, (await cluster.C.VmAsync("renamed")).InstanceId);

        await tofu.ConfigureAsync(Vm("renamed", other));
        Assert.Equal(["kcore_vm.app: replace"], await tofu.ChangesAsync());
        await tofu.ApplyAsync();
        Assert.NotEqual(id, (await cluster.C.VmAsync("renamed")).InstanceId);

        string Vm(string name, string from, string size = "1G") => $$"""
            resource "kcore_vm" "app" {
              name               = "{{name}}"
              target_node        = "{{cluster.C.Name}}"
              desired_state      = "stopped"
              storage_size_bytes = "{{size}}"
              disks              = [{ image = "{{from}}" }]
              nics               = [{ network = "{{ProtectedCluster.Network}}" }]
              user_data          = "\n#cloud-config\r\nhostname: app\r\n"
            }
            """;
    });

    [Fact]
    public Task No_other_workspace_adopts_a_VM_and_the_plan_warns_of_an_empty_disk() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        await tofu.ConfigureAsync(Vm(memory: "160"));
        await tofu.AssertRefusedAsync("add a unit");
        await tofu.ConfigureAsync(Vm(memory: "160M"));
        await tofu.ApplyAsync();

        await tofu.RunAsync("workspace", "new", "staging");
        await tofu.AssertRefusedAsync("VM 'app' exists already", "apply", "-auto-approve");
        await tofu.RunAsync("workspace", "select", "default");

        (await cluster.C.KctlAsync("detach", "disk", "app", "data")).OrThrow();
        string advice = (await tofu.RunAsync("plan")).Split("attach it first: kctl ")[1].Split('\n')[0];
        (await cluster.C.KctlAsync(advice.Split(' '))).OrThrow();
        await tofu.AssertNoChangesAsync();

        (await cluster.C.KctlAsync("set", "disk", "app", "data", "--size", "2G")).OrThrow();
        await tofu.AssertRefusedAsync("shrink");
        await tofu.ApplyAsync("-destroy", "-refresh=false");
        Assert.Empty(await cluster.C.VmsAsync());

        string Vm(string memory) => $$"""
            resource "kcore_vm" "app" {
              name          = "app"
              target_node   = "{{cluster.C.Name}}"
              desired_state = "stopped"
              memory_bytes  = "{{memory}}"
              disks         = [{ image = "{{cluster.Image}}" }, { name = "data", size_bytes = "1G" }]
              nics          = [{ network = "{{ProtectedCluster.Network}}" }]
            }
            """;
    });

    [Fact]
    public Task The_data_sources_list_nodes_images_and_VMs_and_a_network_of_one_node_is_imported() => Workspace.RunAsync(output, async (cluster, tofu) =>
    {
        await TestVm.CreateAsync(cluster.A, "chosen", ProtectedCluster.Network, cluster.Image, "--stopped", "--label", "env=prod");
        await TestVm.CreateAsync(cluster.A, "other", ProtectedCluster.Network, cluster.Image, "--stopped");
        (await cluster.A.KctlAsync("create", "network", "local", "--type", "nat", "--gateway-ip", "10.96.0.1/16", "--wait")).OrThrow();
        await Until.SeenAsync("the third node knows the network", async () =>
            (await cluster.C.KctlAsync("get", "networks")).Stdout is var list && list.Contains("local", StringComparison.Ordinal) ? null : list);
        await tofu.ConfigureAsync("""
            resource "kcore_network" "local" {
              name       = "local"
              gateway_ip = "10.96.0.1/16"
            }
            data "kcore_nodes" "all" {}
            data "kcore_images" "all" {}
            data "kcore_vms" "prod" { labels = { env = "prod" } }
            output "found" {
              value = {
                nodes  = sort(data.kcore_nodes.all.nodes[*].name)
                images = [for image in data.kcore_images.all.images : image.node if image.state == "Ready"]
                vms    = [for vm in data.kcore_vms.prod.vms : "${vm.name} ${vm.memory_bytes}"]
              }
            }
            """);

        await tofu.RunAsync("import", "kcore_network.local", $"local@{cluster.A.Name}");

        Assert.Contains("0 added, 0 changed, 0 destroyed", await tofu.ApplyAsync(), StringComparison.Ordinal);
        JsonNode found = await tofu.OutputAsync("found");
        Assert.Equal(cluster.Lan.Nodes.Select(node => node.Name), found["nodes"]!.AsArray().GetValues<string>());
        Assert.Equal([cluster.A.Name], found["images"]!.AsArray().GetValues<string>());
        Assert.Equal([$"chosen {192 * ByteSize.MiB}"], found["vms"]!.AsArray().GetValues<string>());
    });

    /// <summary>The first configuration has spellings that the daemon rewrites.</summary>
    private static string Everything(ProtectedCluster cluster, bool isChanged) => $$"""
        locals { changed = {{(isChanged ? "true" : "false")}} }

        resource "kcore_network" "shop" {
          name       = "shop"
          type       = "overlay"
          gateway_ip = "10.93.0.1"
          exclude    = ["10.93.0.200-10.93.0.210"]
          dhcp       = local.changed
        }

        resource "kcore_firewall_group" "db" {
          name    = "db"
          members = ["db"]
          allow   = local.changed ? ["any:22/tcp"] : ["10.93.0.9/32:5432, 5433"]
        }

        resource "kcore_vm" "db" {
          name               = "db"
          description        = local.changed ? null : "the first one"
          labels             = { env = local.changed ? "prod" : "test" }
          target_node        = local.changed ? "{{cluster.B.Name}}" : "{{cluster.A.Name}}"
          desired_state      = "stopped"
          cpu                = local.changed ? 2 : 1
          memory_bytes       = 192 * 1024 * 1024
          storage_size_bytes = local.changed ? "2048M" : "1G"
          password_hash      = local.changed ? null : "{{Hash}}"
          disks              = [{ image = "{{cluster.Image}}" }, { name = local.changed ? "logs" : "data", size_bytes = "1G" }]
          nics = concat(
            [{ network = kcore_network.shop.name, publish = [local.changed ? "5353:53/udp" : "8080:80"] }],
            [for network in ["{{ProtectedCluster.Network}}"] : { network = network, publish = null } if local.changed])

          shutdown_timeout_seconds = local.changed ? null : 600
        }

        resource "kcore_backup_schedule" "nightly" {
          name       = "nightly"
          to         = "{{cluster.Lan.Directory}}/backups"
          vms        = [kcore_vm.db.name]
          at         = local.changed ? null : "13:00, 1:00"
          keep_daily = local.changed ? 3 : 7
        }
        """;
}
