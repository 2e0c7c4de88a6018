using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The kctl commands for disks: what they send to the daemon, what they print, and their exit codes.</summary>
public sealed class DiskCommandTests
{
    private const string Attached = """{"name":"data","vm":"db-01","node":"node-a","state":"Attached","sizeBytes":107374182400,"usedBytes":0,"path":"/var/lib/kcore-vm/vms/db-01/attached-data.raw"}""";
    private const string Kept = """{"name":"db-01-data","node":"node-a","state":"Kept","sizeBytes":107374182400,"usedBytes":1073741824,"path":"/srv/ssd/kept/db-01-data.raw","storageName":"fast"}""";

    [Fact]
    public void A_disk_is_attached_enlarged_and_detached()
    {
        using var daemon = new FakeDaemon(request => Reply(request.StartsWith("DELETE", StringComparison.Ordinal) ? Kept : Attached));
        Assert.Equal(
            (ExitCode.Done, "attached disk 'data' to VM 'db-01' on node node-a\n  Size:  100 GiB\n  Linux: /dev/disk/by-id/virtio-data\n", ""),
            Kctl.Run(daemon.Path, "attach", "disk", "db-01", "--size", "100", "--name", "data", "--storage", "fast"));
        Assert.Equal("""{"name":"data","sizeBytes":107374182400,"storageName":"fast"}""", daemon.LastBody);
        Kctl.Run(daemon.Path, "attach", "disk", "db-01", "--from", "db-01-data");
        Assert.Equal("""{"from":"db-01-data"}""", daemon.LastBody);
        Assert.Equal("updated disk 'data' of VM 'db-01' on node node-a (100 GiB)\n", Kctl.Run(daemon.Path, "set", "disk", "db-01", "data", "--size", "100G").Out);
        Assert.Equal("""{"sizeBytes":107374182400}""", daemon.LastBody);
        Assert.Equal("detached a disk, which is kept as 'db-01-data' on node node-a\n", Kctl.Run(daemon.Path, "detach", "disk", "db-01", "data").Out);
        Assert.Equal(["POST /v1/vms/db-01/disks", "POST /v1/vms/db-01/disks", "PATCH /v1/vms/db-01/disks/data", "DELETE /v1/vms/db-01/disks/data"], daemon.Requests);
    }

    [Fact]
    public void What_the_running_guest_does_not_have_yet_is_said_with_the_next_command()
    {
        (_, _, string waiting) = Kctl.Against(_ => Reply(Attached.Replace("\"Attached\"", "\"Waiting\",\"reason\":\"it is old\"", StringComparison.Ordinal)), "attach", "disk", "db-01", "--size", "1");
        Assert.Equal("VM 'db-01' gets disk 'data' at its next start: kctl restart vm db-01 (it is old)\n", waiting);
        (_, string output, string error) = Kctl.Against(_ => Reply(Attached.Replace("\"Attached\"", "\"Detaching\"", StringComparison.Ordinal)), "detach", "disk", "db-01", "data");
        Assert.Equal("disk 'data' will be detached from VM 'db-01' on node node-a\n", output);
        Assert.Contains("the guest has not released it yet", error, StringComparison.Ordinal);
        string lost = Attached.Replace("\"vm\":\"db-01\",", "", StringComparison.Ordinal).Replace("\"Attached\"", "\"Lost\"", StringComparison.Ordinal);
        (_, output, error) = Kctl.Against(_ => Reply(lost), "detach", "disk", "db-01", "data");
        Assert.Equal(("detached disk 'data', whose file is missing on node node-a\n", ""), (output, error));
    }

    [Fact]
    public void All_disks_are_listed_and_only_kept_ones_have_a_name_of_their_own()
    {
        using var daemon = new FakeDaemon(_ => Reply($$"""{"disks":[{{Attached}},{{Kept}}],"missing":["node node-b is dead"]}"""));
        Assert.Equal((ExitCode.Partial, "db-01/data\ndb-01-data\n", "incomplete: node node-b is dead\n"), Kctl.Run(daemon.Path, "get", "disks", "-o", "name"));
        string[] lines = Kctl.Run(daemon.Path, "get", "disks", "db-01").Out.Split('\n');
        Assert.Equal(["-", "db-01-data", "100", "GiB", "1.0", "GiB", "Kept", "fast", "node-a"], lines[2].Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.Equal("GET /v1/disks?vm=db-01", daemon.Requests[^1]);
    }

    [Fact]
    public void A_kept_disk_is_deleted_by_its_name()
    {
        using var daemon = new FakeDaemon(_ => Reply("""{"verb":"deleted","kind":"Disk","name":"db-01-data","node":"node-a"}"""));
        Assert.Equal("deleted Disk 'db-01-data' on node node-a\n", Kctl.Run(daemon.Path, "delete", "disk", "db-01-data", "--target-node", "node-a").Out);
        Assert.Equal(["DELETE /v1/kept-disks/db-01-data?targetNode=node-a"], daemon.Requests);
    }

    [Theory]
    [InlineData("attach disk db-01", "Next: kctl attach disk --help\n")]
    [InlineData("attach disk --size 1", "Next: kctl get vms\n")]
    [InlineData("detach disk db-01", "Next: kctl get disks\n")]
    [InlineData("delete disk", "Next: kctl get disks\n")]
    public void Without_a_name_or_a_size_nothing_is_sent(string typed, string next)
    {
        using var daemon = new FakeDaemon(_ => Reply("{}"));
        (ExitCode code, _, string error) = Kctl.Run(daemon.Path, typed.Split(' '));
        Assert.Equal(ExitCode.Usage, code);
        Assert.EndsWith(next, error, StringComparison.Ordinal);
        Assert.Empty(daemon.Requests);
    }

    [Fact]
    public void NICs_can_still_be_attached_without_the_word_nic()
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.Nic));
        Kctl.Run(daemon.Path, "attach", "web", "--network", "private");
        Assert.Equal(["POST /v1/nics"], daemon.Requests);
    }
}
