using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Input;

/// <summary>A user makes a mistake, pastes the command that the error suggests, and it works.</summary>
public sealed class PastedCommandTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Label = "Next: ";

    /// <summary>
    /// Wrong commands, and the beginning of the suggestion. {a} to {c} are the nodes, and {free} is an unused subnet. NIC web of the overlay "pasted" is on node a,
    /// and NIC db on node b. Network "local" exists on node a alone, and network "spare" has no NICs. Commands that change these come last.
    /// </summary>
    private static readonly ImmutableArray<(string Mistake, string Suggestion)> Mistakes =
    [
        // Objects that do not exist.
        ("get nics --network nope", "kctl get networks"),
        ("get ips --network nope", "kctl get networks"),
        ("delete network nope", "kctl get networks"),
        ("attach nic x --network nope", "kctl get networks"),
        ("describe vm nobody", "kctl get vms"),
        ("describe node nobody", "kctl get nodes"),
        ("node drain nobody", "kctl get nodes"),
        ("move nic web --network pasted --to nobody", "kctl get nodes"),
        ("detach nic nobody --network pasted", "kctl get nics"),
        ("unreserve nic nobody --network pasted", "kctl get ips --network pasted"),

        // Words that are missing or invalid.
        ("stop vm", "kctl get vms"),
        ("attach nic x", "kctl get networks"),
        ("move nic web --network pasted", "kctl get nodes"),
        ("get networks -o xml", "kctl get networks -o json"),
        ("status -o name", "kctl status -o json"),
        ("wait network pasted --timeout 5x", "kctl wait network pasted --timeout 30s"),
        ("cluster join abc", "kctl cluster join --help"),
        ("cluster set transit-range 10.0.0.0/16", "kctl cluster set transit-range 198."),
        ("attach nic x --network pasted --ifname eth5", "kctl attach nic --help"),
        ("attach nic x --network pasted --netns nowhere", "ip netns list"),

        // Networks that cannot exist as they were requested.
        ("create network new --type vxlan", "kctl create network new --type vxlan --gateway-ip "),
        ("create network new --type vxlan --gateway-ip {pasted}.1/24", "kctl create network new --type vxlan --gateway-ip 10."),
        ("create network new --gateway-ip {pasted}.1/24", "kctl create network new --gateway-ip 10."),
        ("create network new --type vxlan --gateway-ip {free}.1/31", "kctl create network new --type vxlan --gateway-ip {free}.1/24"),
        ("create network new --type vxlan --gateway-ip {free}.1/24 --internal-netmask 16", "kctl create network new --type vxlan --gateway-ip {free}.1/24"),
        ("create network new --type vxlan --gateway-ip {free}.1 --vlan-id 5", "kctl create network new --type vxlan --gateway-ip {free}.1"),
        ("create network new --type vxlan --gateway-ip {free}.1 --uplink eth0", "kctl create network new --type vxlan --gateway-ip {free}.1"),
        ("create network new --type vxlan --gateway-ip {free}.1 --enable-outbound-nat --no-outbound-nat", "kctl create network new --type vxlan --gateway-ip {free}.1"),
        ("create network new --gateway-ip {free}.1 --no-outbound-nat", "kctl create network new --type vxlan --gateway-ip {free}.1 --no-outbound-nat"),
        ("create network new --gateway-ip {free}.1 --isolated", "kctl create network new --type vxlan --gateway-ip {free}.1 --isolated"),
        ("create network new --gateway-ip {free}.1 --exclude {free}.9", "kctl create network new --gateway-ip {free}.1"),
        ("create network new --gateway-ip {free}.1 --emergency-reserve 5", "kctl create network new --gateway-ip {free}.1"),
        ("create network new --gateway-ip {free}.1 --external-ip 203.0.113.9", "kctl create network new --gateway-ip {free}.1"),
        ("create network new --type bridge --gateway-ip {free}.1 --uplink none --dhcp", "kctl create network new --type bridge --gateway-ip {free}.1 --uplink none"),
        ("create network Pasted --type vxlan --gateway-ip {free}.1", "kctl describe network pasted"),

        // NICs that cannot exist as they were requested.
        ("attach nic x --network pasted --ip 192.0.2.7", "kctl describe network pasted"),
        ("attach nic x --network pasted --ip {web}", "kctl get ips --network pasted"),
        ("attach nic x --network pasted --mac {mac}", "kctl get nics --network pasted"),
        ("attach nic x --network local --target-node {b}", "kctl create network local-all --type vxlan --gateway-ip 10."),
        ("move nic guest --network local --to {b}", "kctl create network local-all --type vxlan --gateway-ip 10."),
        ("move nic web --network pasted --complete", "kctl describe nic web --network pasted"),
        ("reserve nic x --network local", "kctl attach nic x --network local"),

        // What is in use.
        ("create network spare --type vxlan --gateway-ip {free}.1", "kctl get networks spare -o yaml"),
        ("attach nic x --network pasted --target-node {c}", "kctl node drain {c} --undo"),
        ("reserve nic web --network pasted", "kctl detach nic web --network pasted --keep"),
        ("delete network pasted", "kctl detach nic db --network pasted"),
        ("delete network pasted", "kctl unreserve nic web --network pasted"),
    ];

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_suggested_command_works_as_it_is()
    {
        await ReadyAsync();
        string free = Three.NextSubnet();
        await using TestNetwork pasted = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "pasted", Three.NextSubnet());
        await using TestNetwork spare = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "spare", Three.NextSubnet());
        await using NatNetwork local = await NatNetwork.CreateAsync(Lan, A, "local", Three.NextSubnet());
        Guest web = await pasted.AttachAsync(A, "web");
        Guest db = await pasted.AttachAsync(B, "db");
        await local.AttachAsync("guest");
        ImmutableArray<string> networks = await NetworksAsync();
        Dictionary<string, string> names = new(StringComparer.Ordinal)
        {
            ["{a}"] = A.Name,
            ["{b}"] = B.Name,
            ["{c}"] = C.Name,
            ["{free}"] = free,
            ["{pasted}"] = pasted.Subnet,
            ["{web}"] = web.Nic.Address!.Split('/')[0],
            ["{mac}"] = web.Nic.Mac,
        };
        List<string> faults = [];
        try
        {
            foreach ((string mistake, string suggestion) in Mistakes)
            {
                if (suggestion.EndsWith("--undo", StringComparison.Ordinal))
                {
                    (await A.KctlAsync("node", "drain", C.Name)).OrThrow();
                }

                if (await FaultOfAsync(Named(mistake), Named(suggestion)) is { } fault)
                {
                    faults.Add(fault);
                }

                foreach (string made in (await NetworksAsync()).Except(networks))
                {
                    (await A.KctlAsync("delete", "network", made)).OrThrow();
                }
            }
        }
        finally
        {
            await A.KctlAsync("node", "drain", C.Name, "--undo");
            await A.KctlAsync("detach", "nic", "x", "--network", "local");
            await Lan.RemoveGuestAsync(web);
            await Lan.RemoveGuestAsync(db);
        }

        Assert.True(faults.Count == 0, string.Join("\n\n", faults));

        string Named(string text) => names.Aggregate(text, (t, name) => t.Replace(name.Key, name.Value, StringComparison.Ordinal));
    }

    /// <summary>Makes the mistake on node a, and runs the suggestion in a shell. Returns what is wrong, or null.</summary>
    private async Task<string?> FaultOfAsync(string mistake, string suggestion)
    {
        KctlResult wrong = await A.KctlAsync(mistake.Split(' '));
        string? next = wrong.Stderr.Split('\n').FirstOrDefault(l => l.StartsWith(Label, StringComparison.Ordinal))?[Label.Length..];
        if (wrong.ExitCode == 0 || next?.StartsWith(suggestion, StringComparison.Ordinal) != true)
        {
            return $"expected \"{Label}{suggestion}\": {wrong}";
        }

        Dictionary<string, string> environment = new(StringComparer.Ordinal)
        {
            ["KCORE_SOCKET"] = A.Socket,
            ["NO_COLOR"] = "1",
            ["PATH"] = $"{Path.GetDirectoryName(Binaries.Ctl)}:{Environment.GetEnvironmentVariable("PATH")}",
        };
        CommandResult result = await Command.RunAsync("sh", ["-c", next], environment);

        // 9 and 10 report the state of the cluster, not a failure of the command.
        return result.ExitCode is 0 or 9 or 10 ? null : $"after \"kctl {mistake}\": {result}";
    }

    private async Task<ImmutableArray<string>> NetworksAsync() =>
        [.. (await A.KctlAsync("get", "networks", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayNetworkSummary).Select(n => n.Name)];
}
