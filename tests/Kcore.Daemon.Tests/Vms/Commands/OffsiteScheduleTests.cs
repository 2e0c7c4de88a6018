using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A schedule whose repository is damaged or lost.</summary>
[Trait("Category", "long")]
public sealed class OffsiteScheduleTests
{
    [Fact]
    public async Task A_schedule_claims_no_copy_in_a_damaged_or_missing_repository_and_reports_another_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        string file = bench.PathOf("password"), far = bench.PathOf("far");
        await File.WriteAllTextAsync(file, "correct horse");
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"create schedule nightly --to {share} --new --check --copy-to local:{far} --password-file {file}");
        await bench.RunAsync("backup vm db --schedule nightly --wait");
        await SeenAsync("the copy is made", vm => vm.Copied is not null);

        FileInfo pack = new DirectoryInfo($"{far}/data").GetFiles("*", SearchOption.AllDirectories).MaxBy(found => found.Length)!;
        await File.WriteAllBytesAsync(pack.FullName, new byte[pack.Length]);
        await FailsAsync("has failed its check");

        Directory.Delete(far, recursive: true);
        await FailsAsync("does not exist");

        // A stale folder must not become the newest snapshot.
        string first = client.ListBackups("nightly", "db").Value[0].Name;
        string[] own = Directory.GetFiles($"{share}/db", $"{first}.*"), all = Directory.GetFiles($"{share}/db", "*Z.*");
        Array.ForEach(own, path => File.Copy(path, $"{share}/db/20200101T000000Z{Path.GetExtension(path)}"));
        Array.ForEach(all, File.Delete);
        await bench.RunAsync($"set schedule nightly --password-file {file} --keep-last 9");
        await SeenAsync("the folder is stale", vm => $"{vm.CopyFailure}".Contains("lacks the latest backup", StringComparison.Ordinal));
        Assert.Empty(Directory.GetFiles($"{far}/snapshots"));

        await bench.RunAsync("backup vm db --schedule nightly --wait");
        await SeenAsync("the copies continue", vm => vm.Copied == vm.Latest);
        Assert.Contains("is another repository than before", (await bench.TryAsync("status -o json")).Stdout, StringComparison.Ordinal);
        Assert.Contains("is another repository than before", (await bench.RunAsync("events -o json")).Stdout, StringComparison.Ordinal);

        async Task FailsAsync(string cause)
        {
            await bench.RunAsync("backup vm db --schedule nightly --wait");
            await SeenAsync($"the repository {cause}", vm => $"{vm.CopyFailure}".Contains(cause, StringComparison.Ordinal));
        }

        Task SeenAsync(string what, Func<VmBackups, bool> holds) => Until.SeenAsync(TimeSpan.FromMinutes(3), what, () =>
            Task.FromResult(client.ListSchedules().Value.Single().Vms.Single() is var vm && holds(vm) ? null : $"{vm}"));
    }
}
