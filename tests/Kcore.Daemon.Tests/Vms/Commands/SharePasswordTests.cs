using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Tasks;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

public sealed class SharePasswordTests
{
    [Fact]
    public async Task A_password_is_in_no_answer_stays_with_its_server_and_goes_with_its_last_schedule()
    {
        // With systemd, the schedules would write units on this machine.
        Assert.SkipWhen(Directory.Exists("/run/systemd/system") && File.Exists("/sbin/mount.cifs"), "this machine could mount the share");
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        SharePasswordSource stored = bench.Services.GetRequiredService<SharePasswordSource>();
        var first = new CreateBackupRequest { Name = "first", To = "smb://me@nas.invalid/a" };

        Assert.EndsWith("needs the password of smb://me@nas.invalid/a", Refusal(first), StringComparison.Ordinal);
        Assert.EndsWith("as a URL: smb://nas.invalid/a", Refusal(first with { To = @"\\nas.invalid\a" }), StringComparison.Ordinal);
        Assert.Contains("takes no password", Refusal(first with { To = "/mnt", SharePassword = "horse" }), StringComparison.Ordinal);
        client.CreateSchedule(first with { SharePassword = "horse" }, dryRun: true);
        Assert.Empty(stored());

        client.CreateSchedule(first with { SharePassword = "old horse" });
        client.CreateSchedule(first with { SharePassword = "horse\n" }, update: true);
        client.CreateSchedule(first with { Name = "second", To = "smb://me@NAS.invalid/b" });
        foreach (string command in (string[])["get schedules -o json", "get events -o json"])
        {
            Assert.DoesNotContain("horse", (await bench.RunAsync(command)).Stdout, StringComparison.Ordinal);
        }

        ChangeReceipt moved = client.CreateSchedule(first with { To = "smb://me@other.invalid/a" }, update: true).Value;
        Assert.EndsWith("first --share-password-file FILE", Assert.Single(moved.Warnings!.Value), StringComparison.Ordinal);
        Assert.Equal(KeyValuePair.Create("me@nas.invalid", "horse"), Assert.Single(stored()));

        client.DeleteSchedule("second");
        Assert.Empty(stored());

        string Refusal(CreateBackupRequest wrong) => Assert.ThrowsAny<ProblemException>(() => client.CreateSchedule(wrong)).Message;
    }
}
