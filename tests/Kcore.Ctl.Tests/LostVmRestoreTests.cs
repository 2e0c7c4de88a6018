using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The machine 1 had the name 'db' at its backup. The node of all VMs is dead, and the daemon refuses every change.</summary>
public sealed class LostVmRestoreTests : IDisposable
{
    private readonly string _share = Directory.CreateTempSubdirectory("kcore-lost-").FullName;
    private readonly Kctl _kctl = new();

    public LostVmRestoreTests()
    {
        string backup = Path.Combine(Directory.CreateDirectory(Path.Combine(_share, "db")).FullName, "20250101T000000Z");
        File.WriteAllText(backup + ".qcow2", "");
        File.WriteAllText(backup + ".yaml", "kind: VM\nmetadata: {name: db}\ninstanceId: '1'\nconsistency: crash\n");
    }

    public void Dispose()
    {
        _kctl.Dispose();
        Directory.Delete(_share, recursive: true);
    }

    [Theory]
    [InlineData("silent", " --owner-is-off")]
    [InlineData("answers", "Next: ssh root@192.0.2.3 systemctl start kcored")]
    public void The_restore_is_not_suggested_while_the_host_answers_pings(string host, string next)
    {
        Assert.Empty(Restore([Vm("db", 1)], host));
        Assert.EndsWith(next, _kctl.Error.TrimEnd(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_machine_of_the_backup_is_abandoned_and_not_the_one_that_has_its_name() => Assert.Contains(
        "/vms/old/abandon", Assert.Single(Restore([Vm("db", 2), Vm("old", 1)], "silent", "--owner-is-off")), StringComparison.Ordinal);

    [Fact]
    public void Another_machine_is_abandoned_only_on_request()
    {
        Assert.Empty(Restore([Vm("db", 2)], "silent", "--owner-is-off"));
        Assert.Contains("--other-machine", _kctl.Error, StringComparison.Ordinal);
        Assert.Single(Restore([Vm("db", 2)], "silent", "--owner-is-off", "--other-machine"));
    }

    private static string Vm(string name, int instance) =>
        Samples.Vm(name, "node-c").Replace("Running", $"Unknown\",\"instanceId\":\"{instance}", StringComparison.Ordinal);

    /// <returns>The requests for a change.</returns>
    private List<string> Restore(string[] vms, string host, params string[] flags)
    {
        string node = $$"""
            {"summary":{"id":"3","name":"node-c","address":"192.0.2.3","status":"dead","role":"voter","vxlanDisabled":false,"networks":0,
             "version":"1"},"host":"{{host}}","epoch":1,"incarnation":1,"gossipPort":1,"raftPort":2,"networks":[],"warnings":[]}
            """;
        using var daemon = new FakeDaemon(request => IsChange(request)
            ? Reply(Samples.Problem("FailedPrecondition"), 409)
            : Reply(request.Contains("/nodes/", StringComparison.Ordinal) ? node : $"[{string.Join(',', vms)}]"));
        _kctl.Invoke(daemon.Path, ["restore", "vm", "db", "--from", _share, .. flags]);
        return daemon.Requests.FindAll(IsChange);

        static bool IsChange(string request) => request.StartsWith("POST", StringComparison.Ordinal);
    }
}
