using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Upgrade;

/// <summary>Three daemons of this build, started with the data directories of a released version.</summary>
internal static class StoredCluster
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(4);

    public static async Task<Findings> RunAsync(string archive)
    {
        Findings found = new();
        await using NodeLan lan = await NodeLan.CreateAsync(3);
        string stored = Path.Combine(lan.Directory, "stored");
        Directory.CreateDirectory(stored);
        await Command.OutputAsync("tar", "-xJf", archive, "-C", stored);
        JsonNode expected = JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(stored, "expected.json")))!;
        string[] nics = Rows(expected["nics"]!), stoppedVms = Rows(expected["vms"] ?? new JsonArray());
        List<string> machines = [];
        try
        {
            for (int i = 1; i <= lan.Nodes.Count; i++)
            {
                LanNode node = lan.Nodes[i - 1];
                Directory.Move(Path.Combine(stored, $"n{i}", "state"), node.DataDirectory);
                if (Path.Combine(stored, $"n{i}", "state-vm") is var vms && Directory.Exists(vms))
                {
                    Directory.Move(vms, node.VmDirectory);
                }

                File.Copy(Path.Combine(stored, "cluster.key"), node.KeyPath);
                File.SetUnixFileMode(node.KeyPath, UnixFileMode.UserRead | UnixFileMode.UserWrite);

                // A data directory is valid only on its machine, so set the machine-id. `ip netns exec` mounts this
                // directory over /etc (ip-netns(8)).
                string etc = Path.Combine("/etc/netns", node.Namespace);
                Directory.CreateDirectory(etc);
                machines.Add(etc);
                await File.WriteAllTextAsync(Path.Combine(etc, "machine-id"), string.Create(CultureInfo.InvariantCulture, $"{0xabc000 + i:x32}\n"));
                node.Start(new DaemonSettings { Name = $"n{i}" });
            }

            foreach (LanNode node in lan.Nodes)
            {
                await Until.SeenAsync(Timeout, $"{node.Name} shows every stored NIC", async () =>
                {
                    string[] now = [.. (await AllAsync(node)).Select(n => $"{n.Network} {n.Name} {n.Node} {n.Address} {n.Mac}").Order(StringComparer.Ordinal)];
                    return now.SequenceEqual(nics) ? null : $"missing: {string.Join("; ", nics.Except(now))}; unexpected: {string.Join("; ", now.Except(nics))}";
                });
            }

            // The state of a VM on another node is unknown until that node answers.
            await Until.SeenAsync(Timeout, "n1 shows every stored VM", async () =>
            {
                string[] now = [.. (await lan.Nodes[0].KctlAsync("get", "vms", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayVmSummary).Select(v => $"{v.Name} {v.Node} {v.State} {v.Cpu}").Order(StringComparer.Ordinal)];
                return now.SequenceEqual(stoppedVms) ? null : $"{string.Join("; ", now)}, not {string.Join("; ", stoppedVms)}";
            });
            found.Seen.Add($"{stoppedVms.Length} stopped VMs");
            found.Seen.Add($"{nics.Length} NICs on {nics.Select(n => n.Split(' ')[0]).Distinct().Count()} networks, all with their addresses");
            NicInfo next = (await lan.Nodes[2].KctlAsync("attach", "nic", "later", "--network", "private", "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);
            string[] given = [.. nics.Select(n => n.Split(' ')[3])];
            found.Expect(!given.Contains(next.Address), $"a new NIC got {next.Address}, which another one has");
            found.Seen.Add($"a new NIC got {next.Address}");
        }
        finally
        {
            foreach (string etc in machines)
            {
                Directory.Delete(etc, recursive: true);
            }
        }

        return found;
    }

    private static string[] Rows(JsonNode list) => [.. list.AsArray().Select(row => string.Join(' ', row!.AsArray().Select(cell => (string)cell!))).Order(StringComparer.Ordinal)];

    private static async Task<NicInfo[]> AllAsync(LanNode node)
    {
        KctlResult all = await node.KctlAsync("get", "nics", "-o", "json");
        return all.ExitCode == 0 ? [.. all.Read(ApiJson.Default.ImmutableArrayNicInfo)] : [];
    }
}
