using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Schedules;
using Kcore.TestKit;
using Kcore.Transfers.Manifests;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.Schedules;

/// <summary>Each member of <see cref="CreateBackupRequest"/> is a difference, and survives each conversion.</summary>
public sealed class ScheduleMemberTests
{
    private static readonly MemberExamples<CreateBackupRequest> Examples = RequestExamples.Schedule;

    /// <summary>These are settings of their own, which no answer shows.</summary>
    private static readonly string[] Secrets = ["sharePassword", "copySecret"];

    [Fact]
    public void Every_member_has_an_example() => Assert.Empty(Examples.Missing);

    [Fact]
    public void A_change_of_any_member_but_a_secret_changes_the_stored_text() =>
        Assert.Equal(Secrets, Examples.IgnoredBy((before, after) => Stored(before).Text == Stored(after).Text));

    [Fact]
    public void A_stored_schedule_has_every_member_but_the_secrets() =>
        Assert.Equal(Secrets, Examples.LostBy(request => BackupSchedule.Parse(Stored(request).Text)!.Spec));

    [Fact]
    public void Every_member_but_the_name_can_change() => Assert.Equal(["name"], Examples.LostBy(request =>
    {
        JsonObject changes = Examples.JsonOf(request).AsObject();
        changes.Remove("name");
        var present = new CreateBackupRequest { Name = "present", To = "/present" };
        return ScheduleRequest.Merge(present, changes.Deserialize(ApiJson.Default.SetScheduleRequest)!);
    }));

    [Fact]
    public void A_manifest_has_every_member_but_the_secrets() => Assert.Equal(Secrets, Examples.LostBy(request =>
    {
        JsonObject manifest = ManifestList.Manifest("Backup", new() { ["name"] = request.Name }, Examples.JsonOf(Stored(request).Spec));
        return ((Manifest.Backup)ManifestFile.Parse("test", manifest.ToJsonString())[0]).Request;
    }));

    private static BackupSchedule Stored(CreateBackupRequest request)
    {
        CatalogSnapshot cluster = Snapshot([CurrentNode(A), CurrentNode(B)], Member(A), Member(B));
        return new BackupSchedule(ScheduleRequest.Check(request, "node-a", "UTC", mayMiss: true, cluster), DateTimeOffset.UnixEpoch);
    }
}
