using System.Text.Json.Nodes;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class GuestMetricsTests
{
    [Trait("Category", "long")]
    [Fact]
    public async Task Promtool_accepts_the_metrics_of_VMs_the_rules_and_the_queries_of_the_dashboard()
    {
        await using VmBench bench = await VmBench.StartAsync("node-a");
        await bench.CreateAsync("db");
        await bench.RunAsync("attach disk db --size 8M --name data");
        await bench.RunAsync($"create backup nightly --to {Directory.CreateDirectory(bench.PathOf("share")).FullName} --new");
        await Command.OutputAsync("curl", "-fsS", "--unix-socket", bench.Socket, "--json", "{}", "http://kcore/v1/backups/nightly/run");

        string page = await Command.OutputAsync("curl", "-fsS", "--unix-socket", bench.Socket, "http://kcore/metrics");

        Assert.Matches("""kcore_vm_cpu_seconds_total\{vm="db"} \d""", page);
        Assert.Matches("""kcore_vm_memory_used_bytes\{vm="db"} [1-9]\d{5}""", page);
        Assert.Matches("""kcore_vm_disk_bytes\{vm="db",disk="data"} 8388608\n""", page);
        Assert.Matches("""kcore_guest_sent_bytes_total\{guest="db"} \d""", page);
        Assert.Matches("""kcore_vm_backup_timestamp_seconds\{vm="db",schedule="nightly"} \d""", page);

        string promtool = Path.Combine(Repository.Root, "out/tools/promtool");
        Assert.SkipUnless(File.Exists(promtool), "needs out/tools/promtool, which ./dev test long extracts");
        string[] queries =
        [
            .. from panel in JsonNode.Parse(Repository.Read("packaging/grafana/kcore.dashboard.json"))!["panels"]!.AsArray()
               select $"  - {{record: panel{panel["id"]}, expr: {panel["targets"]![0]!["expr"]!.ToJsonString()}}}",
        ];
        await File.WriteAllLinesAsync(bench.PathOf("queries"), ["groups:", "- name: dashboard", "  rules:", .. queries]);
        await File.WriteAllTextAsync(bench.PathOf("metrics"), page);
        await Command.OutputAsync("sh", "-c", "\"$0\" check metrics < \"$1\"", promtool, bench.PathOf("metrics"));
        await Command.OutputAsync(promtool, "check", "rules", Path.Combine(Repository.Root, "packaging/prometheus/kcore.rules.yaml"), bench.PathOf("queries"));
        await Command.OutputAsync(promtool, "test", "rules", Path.Combine(Repository.Root, "packaging/prometheus/kcore.rules.test.yaml"));
    }
}
