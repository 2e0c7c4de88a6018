using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Requests;

public sealed class ObeyedOrRefusedTests
{
    [Fact]
    public async Task A_client_that_asks_for_JSON_gets_one_object_with_the_true_status_and_a_dry_run_agrees()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient lines = new(bench.Socket), json = lines with { Accept = "application/json" };
        await bench.RunAsync("create network tiny --type vxlan --gateway-ip 10.213.78.1 --internal-netmask 255.255.255.252 --wait");
        string Vm(string name, string image, string nic) => $"{{'name':'{name}','disks':[{{'image':'{image}'}}],'nics':[{{{nic}}}],'cpu':1,"
            + "'desiredState':'stopped','memoryBytes':'160M','storageSizeBytes':'16M','firmware':'bios'}";

        RawAnswer created = await json.SendAsync($"POST /v1/vms {Vm("web", bench.Image, "'network':'tiny'")}");
        await json.SendAsync($"POST /v1/vms {Vm("db", bench.Image, "'network':'private','ip':'10.213.77.9'")}");

        Assert.Equal(("application/json", "created"), (created.MediaType, (string?)created.Json["vm"]!["verb"]));
        (string Body, int Status)[] failing =
        [
            (Vm("new", "unknown", "'network':'private'"), 400),
            (Vm("new", bench.Image, "'network':'private','ip':'10.213.77.9'"), 409),
            (Vm("new", bench.Image, "'network':'tiny'"), 429),
        ];
        foreach ((string body, int status) in failing)
        {
            RawAnswer dry = await json.SendAsync($"POST /v1/vms?dryRun=True {body}"), real = await json.SendAsync($"POST /v1/vms {body}");
            Assert.True((dry.Status, real.Status, real.MediaType) == (status, status, Problem.MediaType), $"{dry}\n{real}");
        }

        Assert.Equal("application/x-ndjson", (await lines.SendAsync("POST /v1/vms/web/snapshots {}")).MediaType);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task The_refusal_of_a_restore_by_a_schedule_suggests_a_command_with_this_schedule()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("web", "--stopped");
        await bench.RunAsync($"create schedule nightly --to {Directory.CreateDirectory(bench.PathOf("backups")).FullName} --new");
        await bench.RunAsync("backup vm web --schedule nightly --wait");

        foreach (string options in (string[])["", "--as copy --backup unknown"])
        {
            string next = (await bench.TryAsync($"restore vm web --schedule nightly {options}")).Stderr.Split("Next: kctl ")[1].Trim();
            Assert.Contains("web --schedule nightly", next, StringComparison.Ordinal);
            await bench.RunAsync(next);
        }
    }

    [Fact]
    public async Task A_body_is_obeyed_or_refused()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new TokenClient(bench.Socket) { IsChunked = true };
        await bench.CreateAsync("web");

        Assert.Equal(400, (await client.SendAsync("POST /v1/vms/web/stop {'forced':true}")).Status);
        Assert.Equal(200, (await client.SendAsync("POST /v1/vms/web/stop {'force':true}")).Status);
        Assert.Equal(400, (await client.SendAsync("DELETE /v1/vms/web {'keepDisk':true}")).Status);
        Assert.Single(await bench.DisksAsync("web"));
        Assert.Equal(200, (await client.SendAsync("DELETE /v1/vms/web {}")).Status);
    }
}
