using System.Text.Json.Nodes;

namespace Kcore.Ctl.Tests;

public sealed class InventoryTests
{
    [Fact]
    public void VMs_are_grouped_and_Jinja_stays_text()
    {
        JsonObject inventory = Read("vxlan", """{"description":"{{ 7 }}","labels":{"app.io/env":"prod"},""" + Samples.Vm("web-01", "node-b")[1..]);

        Assert.Equal(
            "kcore label_app_io_env label_app_io_env_prod network_private node_node_b state_running _meta", string.Join(' ', inventory.Select(g => g.Key)));
        JsonNode vm = inventory["_meta"]!["hostvars"]!["web-01"]!;
        Assert.Equal("{{ 7 }}", (string?)vm["kcore_description"]!["__ansible_unsafe"]);
        Assert.Equal("debian@10.250.0.3 -o ProxyJump=root@node-a:2222", $"{vm["ansible_user"]}@{vm["ansible_host"]} {vm["ansible_ssh_common_args"]}");
    }

    [Fact]
    public void VMs_with_one_name_and_address_on_two_nat_networks_are_told_apart()
    {
        JsonNode vm = Read("nat", $"{Samples.Vm("web")},{Samples.Vm("web", "node-b")}")["_meta"]!["hostvars"]!["web@node-b"]!;

        Assert.Equal("-o ProxyJump=root@node-a:2222,root@10.0.0.2 -o HostKeyAlias=vm-de45f78e", (string?)vm["ansible_ssh_common_args"]);
        Assert.Equal("%(directory)s/vm-de45f78e-%%r", (string?)vm["ansible_control_path"]);
    }

    [Theory]
    [InlineData("web", "Running", 1)]
    [InlineData("web", "Unknown", 0)]
    [InlineData("silent", "Running", 0)]
    [InlineData("silent", "Stopped", 0)]
    public void A_learnt_address_counts_only_while_its_guest_answers(string name, string state, int hosts)
    {
        string vm = """{"addressLearnt":true,""" + Samples.Vm(name)[1..].Replace("Running", state, StringComparison.Ordinal);

        Assert.Equal(hosts, Read("bridge", vm)["_meta"]!["hostvars"]!.AsObject().Count);
    }

    private static JsonObject Read(string networkType, string vms)
    {
        using var daemon = new FakeDaemon(line => FakeDaemon.Reply(line switch
        {
            "GET /v1/version" => """{"version":"0.1.0","node":"node-a"}""",
            "GET /v1/nodes" => Samples.Nodes,
            "GET /v1/networks" => Samples.Networks.Replace("vxlan", networkType, StringComparison.Ordinal),
            "GET /v1/vms" => $"[{vms}]",
            "GET /v1/vm-specs" =>
                """{"vms":[{"name":"web-01","node":"node-b","spec":{"name":"web-01","disks":[{"image":"debian-12"}]}}],"missing":[]}""",
            _ when line.EndsWith("/ping", StringComparison.Ordinal) => Samples.VmPing(!line.Contains("silent", StringComparison.Ordinal)),
            _ => Samples.VmDetail,
        }));
        using var kctl = new Kctl { Host = "ssh://root@node-a:2222" };
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "inventory", "--list"));
        return JsonNode.Parse(kctl.Out)!.AsObject();
    }
}
