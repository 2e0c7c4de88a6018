using System.Text.Json.Nodes;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Commands that name several VMs.</summary>
public sealed class SeveralVmsTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData("start")]
    [InlineData("stop")]
    [InlineData("restart")]
    [InlineData("delete")]
    public void Twenty_requests_are_open_at_once_and_the_receipts_have_the_given_order(string command)
    {
        string[] names = [.. Enumerable.Range(1, 20).Reverse().Select(number => $"v{number}")];
        using var all = new CountdownEvent(names.Length);
        using FakeDaemon daemon = DaemonOf((vm, _) =>
        {
            all.Signal();
            return all.Wait(Limit) ? Receipt(vm) : Reply(Samples.Problem("Unavailable"), 503);
        });

        (ExitCode code, string output, _) = Kctl.Run(daemon.Path, [command, "vm", .. names, "-o", "name"]);

        Assert.Equal((ExitCode.Done, string.Join('\n', names) + "\n"), (code, output));
    }

    [Fact]
    public void Each_of_a_hundred_VMs_gets_one_request_and_a_refusal_hides_no_other_result()
    {
        string[] names = [.. Enumerable.Range(1, 100).Select(number => $"v{number}")];
        using FakeDaemon daemon = DaemonOf((vm, _) => vm is "v7" or "v70" ? Reply(Samples.Problem("NotFound"), 404) : Receipt(vm));

        (ExitCode code, string output, string error) = Kctl.Run(daemon.Path, ["stop", "vm", .. names, "v1", "-o", "json"]);

        Assert.Equal((ExitCode.Partial, 100), (code, daemon.Requests.Count));
        Assert.Equal(names.Except(["v7", "v70"]), JsonNode.Parse(output)!.AsArray().Select(receipt => (string)receipt!["vm"]!["name"]!));
        Assert.Contains("2 of 100 VMs failed: v7, v70", error, StringComparison.Ordinal);
    }

    [Fact]
    public void After_a_lost_connection_the_sent_requests_get_their_receipts_and_no_other_is_sent()
    {
        string[] names = [.. Enumerable.Range(1, 40).Select(number => $"v{number}")];
        using FakeDaemon daemon = DaemonOf((_, _) => []);
        byte[] refusal = Reply(Samples.Problem("NotFound"), 404);
        using FakeDaemon flaky = DaemonOf((vm, _) => vm switch { "v1" => [], "v2" => refusal, _ => Receipt(vm) });

        Assert.Equal(ExitCode.NotReachable, Kctl.Run(daemon.Path, ["delete", "vm", .. names]).Code);
        (ExitCode code, string output, string error) = Kctl.Run(flaky.Path, "delete", "vm", "v1", "v2", "v3", "-o", "name");

        Assert.Equal(32, daemon.Requests.Count);
        Assert.Equal((ExitCode.NotReachable, "v3\n"), (code, output));
        Assert.Contains("VM 'v2': it is so", error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_hung_guest_does_not_delay_the_requests_behind_it()
    {
        string[] names = [.. Enumerable.Range(1, 100).Select(number => $"v{number}")];
        using var others = new CountdownEvent(names.Length - 1);
        using FakeDaemon daemon = DaemonOf((vm, _) =>
        {
            if (vm != "v1")
            {
                others.Signal();
            }

            return vm != "v1" || others.Wait(Limit) ? Receipt(vm) : [];
        });

        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, ["stop", "vm", .. names]).Code);
    }

    [Fact]
    public void All_VMs_start_before_the_wait_and_share_its_timeout()
    {
        using FakeDaemon daemon = DaemonOf((vm, isPing) => isPing ? Reply(Samples.VmPing(answers: vm == "c")) : Receipt(vm));

        (ExitCode code, _, string error) = Kctl.Run(daemon.Path, "start", "vm", "a", "b", "c", "--wait", "--timeout", "5s");

        Assert.Equal(ExitCode.Partial, code);
        Assert.Contains("2 of 3 VMs failed: a, b\n", error, StringComparison.Ordinal);
        Assert.All(daemon.Requests[..3], request => Assert.EndsWith("/start", request, StringComparison.Ordinal));
        Assert.Single(daemon.Requests, "GET /v1/vms/b/ping");
    }

    private static byte[] Receipt(string vm) => Reply(Samples.VmReceipt("stopped").Replace("web-01", vm, StringComparison.Ordinal));

    /// <param name="answer">Gets the name of the VM, and whether the request is a ping.</param>
    private static FakeDaemon DaemonOf(Func<string, bool, byte[]> answer) =>
        new(line => answer(line.Split('/', '?')[3], line.EndsWith("/ping", StringComparison.Ordinal))) { IsConcurrent = true };
}
