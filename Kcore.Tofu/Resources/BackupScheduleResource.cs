using System.Text.Json.Serialization.Metadata;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources;

/// <summary>The resource <c>kcore_backup_schedule</c>. Its backups stay when it is deleted.</summary>
internal sealed class BackupScheduleResource(KcoreClient client) : SpecResource<CreateBackupRequest>("backup schedule", Schema, Spec)
{
    public static Block Schema { get; } = new(
        new Field("id", new Shape.Text(), "The name.").ReadOnly(),
        Spec.Attribute("name", "The name of the schedule.").Required().Replacing(),
        Spec.Attribute("to", "The directory for the backups, on each of `nodes`.").Required(),
        Spec.Attribute("nodes", "The nodes that can write to the directory. The first one that is up makes the backups.").Chosen().NotEmpty(),
        Spec.Attribute("vms", "The VMs to back up. Null means all, also later ones.").Or(Value.Null).Unordered().NotEmpty(),
        Spec.Attribute("at", "Times of day, with commas between them.").Or("01:00"),
        Spec.Attribute("time_zone", "The zone of `at`, such as `Europe/Berlin`.").Chosen().IgnoringCase(),
        Spec.Attribute("keep_daily", "For how many days the last backup is kept."),
        Spec.Attribute("keep_weekly", "For how many weeks the last backup is kept."),
        Spec.Attribute("keep_monthly", "For how many months the last backup is kept."),
        Spec.Attribute("keep_last", "How many of the latest backups are kept in addition. Without any of the four, nothing is pruned."),
        Spec.Attribute("limit", "The highest bandwidth, such as `100M` or `1Gbit`."),
        Spec.Attribute("check", "Verifies all backups of a VM after each new one. `boot` implies it.").Or("boot", boot => boot.Equals((Value)true)),
        Spec.Attribute("boot", "Also starts each new backup as a temporary VM."),
        Spec.Attribute("copy_to", "A restic repository for the offsite copy."),
        Spec.Attribute("copy_secret", "The text of the password file for `copy_to`. An import cannot read it.").Kept().Sensitive(),
        Spec.Attribute("copy_keep_days", "Prunes offsite copies that are this many days older than the latest one of their VM."));

    private static JsonTypeInfo<CreateBackupRequest> Spec => ApiJson.Default.CreateBackupRequest;

    public override Value Find(Value planned) =>
        StateOf(client.ListSchedules().Value.FirstOrDefault(schedule => schedule.Name == planned["name"].AsText)?.Spec, planned["name"].AsText);

    /// <summary>The state keeps the secret if the configuration loses the repository, and the daemon refuses a secret alone.</summary>
    protected override CreateBackupRequest RequestFor(Value planned) =>
        base.RequestFor(planned["copy_to"].IsNull ? planned.With("copy_secret", Value.Null) : planned);

    protected override ChangeReceipt Send(CreateBackupRequest request, bool update, bool dryRun) => client.CreateSchedule(request, update, dryRun).Value;

    protected override void Remove(Value found) => client.DeleteSchedule(found["name"].AsText!);
}
