namespace Kcore.SystemTests.Vms;

/// <summary><c>kctl get all -o yaml</c> writes a file from which <c>kctl apply</c> creates the same networks and VMs again.</summary>
public sealed class BackupTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    /// <summary>What this test creates. Other tests may have left more.</summary>
    private static readonly string[] _mine = ["Network 'backed'", "Network 'some'", "Network 'web'", "VM 'kept'"];

    [Fact]
    public async Task Deleted_networks_and_VMs_are_created_again_from_the_output_of_get()
    {
        await ReadyAsync();
        await KctlAsync("create network backed --type vxlan --gateway-ip 10.61.0.1/25 --exclude 10.61.0.9-10.61.0.12 --address-reuse quarantine --dhcp --no-outbound-nat");
        await KctlAsync("create network some --type vxlan --gateway-ip 10.62.0.1 --target-node node-a");
        await KctlAsync("create network some --type vxlan --gateway-ip 10.62.0.1 --target-node node-c");

        // Two nodes have a network of their own with the same name.
        await KctlAsync("create network web --gateway-ip 10.63.0.1 --publish 8080:www:80 --publish 5353:dns:53/udp");
        await KctlAsync("create network web --gateway-ip 10.64.0.1 --target-node node-b --publish 443:www:443");
        string vm = Path.Combine(Nodes.A.Directory, "vm.yaml");
        await File.WriteAllTextAsync(vm, $"""
            kind: VM
            metadata: {Braced("name: kept")}
            spec:
              cpu: 1
              memoryBytes: 256M
              storageSizeBytes: 1G
              desiredState: stopped
              nics: [{Braced("network: backed, macAddress: 52:54:00:AA:BB:01")}]
              disks: [{Braced($"image: {Nodes.Sector}")}]
              userData: "#cloud-config\nhostname: ümlaut # no: yes\n"
            """);
        await KctlAsync($"apply -f {vm}");

        string backup = Path.Combine(Nodes.A.Directory, "backup.yaml");
        await File.WriteAllTextAsync(backup, await KctlAsync("get all -o yaml"));
        string unchanged = await KctlAsync($"apply -f {backup}");
        Assert.All(unchanged.Split('\n'), line => Assert.StartsWith("unchanged ", line, StringComparison.Ordinal));
        Assert.True(unchanged.Split('\n').Count(line => _mine.Any(mine => line.Contains(mine, StringComparison.Ordinal))) == 6, unchanged);

        await DeleteAsync();
        string created = await KctlAsync($"apply -f {backup}");
        Assert.Equal(5, created.Split('\n').Count(line => line.StartsWith("created ", StringComparison.Ordinal)));
        Assert.Contains(created.Split('\n'), line => line.StartsWith("updated Network 'some' on node node-c (changed: nodes)", StringComparison.Ordinal));
        Assert.Equal(unchanged, await KctlAsync($"apply -f {backup}"));
        await DeleteAsync();
    }

    /// <summary>Deletes what this test created. The backup also contains the networks and VMs of other tests.</summary>
    private async Task DeleteAsync()
    {
        foreach (string mine in (string[])["vm kept", "network backed", "network some", "network web --target-node node-a", "network web --target-node node-b"])
        {
            await KctlAsync($"delete {mine}");
        }
    }

    private static string Braced(string members) => $"{{{members}}}";

    private async Task<string> KctlAsync(string command) => (await Nodes.A.KctlAsync(command.Split(' '))).OrThrow().Stdout.Trim();
}
