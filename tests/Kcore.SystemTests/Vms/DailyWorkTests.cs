using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Each role runs the daily commands with kctl over HTTPS. The table in docs/reference/security.md says which of them succeed.</summary>
public sealed class DailyWorkTests(ITestOutputHelper output)
{
    private const string Small = "--network private --firmware bios --cpus 1 --memory 160M --disk 16M --stopped";

    /// <summary>The beginning of a row of the table, and its commands. <c>@</c> is the name of the token, and <c>~</c> a directory.</summary>
    private static readonly (string Row, string Commands)[] Work =
    [
        ("See VMs", "get vms; get networks; get nodes; describe vm @-1; events"),
        ("Consoles", "console vm @-1 --log"),
        ("Create, change", $"create vm @-2 --image sector.raw {Small}; set vm @-1 --cpus 2; create vm @-3 --from @-1 --stopped; snapshot vm @-1"),
        ("Insert ISO", "set vm @-1 --iso tools.iso; set vm @-1 --eject"),
        ("Attach and delete", "attach disk @-1 --from @-1-data; delete disk @-1-old"),
        ("Apply a manifest", "apply -f ~/@-1.yaml"),
        ("Back up and restore", "backup vm @-1 --schedule nightly --wait; restore vm @-1 --schedule nightly --as @-4 --stopped"),
        ("Metrics", "plan"),
        ("Change firewall groups", "create group @ --member @-*"),
        ("Change a firewall group with", "create group @-host --member @-none --outgoing host:22"),
        ("Paths and URLs", $"create vm @-5 --image ~/sector.raw {Small}; pull image ~/sector.raw"),
        ("Allow spoofing", "set vm @-1 --allow-spoofing true"),
        ("Change networks", "node drain --undo"),
        ("Cluster key", "get tokens; get alerts"),
        ("Create, change", "delete vm @-1"),
    ];

    private static readonly (string Name, string Role, int Column, bool IsLimited)[] Tokens =
        [("look", "viewer", 2, false), ("shop", "operator", 3, true), ("ops", "operator", 3, false), ("it", "admin", 4, false)];

    [Trait("Category", "slow")]
    [Fact]
    public Task Each_role_can_do_what_the_manual_says() => OwnLan.OnAsync(1, output, async lan =>
    {
        RequiresVms.Hypervisor();
        LanNode node = lan.Nodes[0];
        node.Start(VmNodes.BiosSettings with { Mdns = false });
        await node.AnswersAsync();
        BootSector.WriteImage(Path.Combine(lan.Directory, "sector.raw"));
        await Command.OutputAsync("xorriso", "-as", "mkisofs", "-o", $"{lan.Directory}/tools.iso", $"{lan.Directory}/sector.raw");
        Directory.CreateDirectory(Path.Combine(lan.Directory, "backups"));
        await RootAsync("create network private --type vxlan --gateway-ip 10.93.0.1 --wait; pull image ~/sector.raw; pull image ~/tools.iso");
        await RootAsync("create schedule nightly --to ~/backups --new; set cluster --https 8443");
        string pin = (await node.ClusterAsync()).Https!.Pin!;
        string[][] table = [.. Repository.Read("docs/reference/security.md").Split('\n').Select(line => line.Split('|', StringSplitOptions.TrimEntries))];
        List<string> wrong = [];

        foreach ((string name, string role, int column, bool isLimited) in Tokens)
        {
            KctlResult created = await RootAsync($"create token @ --role {role} -o json{(isLimited ? " --vms @-*" : "")}", name);
            string token = created.Read(ApiJson.Default.AccountReceipt).Token!;
            await RootAsync($"create vm @-1 --image ~/sector.raw {Small}; attach disk @-1 --name data --size 16M; detach disk @-1 data", name);
            await RootAsync("attach disk @-1 --name old --size 16M; detach disk @-1 old", name);
            foreach ((string row, string commands) in Work)
            {
                string cell = table.Single(cells => cells is [_, var text, _, _, _, _] && text.StartsWith(row, StringComparison.Ordinal))[column];
                bool isAllowed = cell == "yes" || (cell == "without `--vms`" && !isLimited);
                if (commands.Contains(".yaml", StringComparison.Ordinal))
                {
                    await File.WriteAllTextAsync($"{lan.Directory}/{name}-1.yaml", (await RootAsync("get vm @-1 -o yaml", name)).Stdout);
                }

                foreach (string[] words in Split(commands, name))
                {
                    CommandResult result = await Netns.ExecAsync(
                        node.Namespace,
                        ["env", $"KCORE_HOST=https://{node.Address}:8443", $"KCORE_TOKEN={token}", $"KCORE_PIN={pin}", Binaries.Ctl, .. words]);
                    if (isAllowed ? result.ExitCode != 0 : !result.Stderr.Contains("may not", StringComparison.Ordinal))
                    {
                        wrong.Add($"{name}: kctl {string.Join(' ', words)}: {result.ExitCode} {result.Stderr}");
                    }
                }
            }
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));

        IEnumerable<string[]> Split(string commands, string name) => commands.Replace("@", name, StringComparison.Ordinal)
            .Replace("~", lan.Directory, StringComparison.Ordinal).Split("; ").Select(command => command.Split(' '));

        async Task<KctlResult> RootAsync(string commands, string name = "")
        {
            KctlResult? last = null;
            foreach (string[] words in Split(commands, name))
            {
                last = (await node.KctlAsync(words)).OrThrow();
            }

            return last!;
        }
    });
}
