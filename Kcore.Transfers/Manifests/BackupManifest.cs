using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>Reads manifests of <c>kind: Backup</c>. The fields are the flags of <c>kctl create schedule</c>. The daemon validates the values.</summary>
internal static class BackupManifest
{
    public static CreateBackupRequest Read(string name, Fields spec)
    {
        var request = new CreateBackupRequest
        {
            Name = name,
            To = spec.Text("to"),
            At = spec.Text("at"),
            TimeZone = spec.Text("timeZone"),
            Nodes = spec.Texts("nodes"),
            Vms = spec.Restriction("vms"),
            KeepDaily = spec.Number("keepDaily"),
            KeepWeekly = spec.Number("keepWeekly"),
            KeepMonthly = spec.Number("keepMonthly"),
            KeepLast = spec.Number("keepLast"),
            Limit = spec.Text("limit"),
            Check = spec.Flag("check"),
            Boot = spec.Flag("boot"),
            CopyTo = spec.Text("copyTo"),
            CopyKeepDays = spec.Number("copyKeepDays"),
        };
        spec.End();
        return request.Vms is []
            ? throw spec.WrongAt("vms", "has no entries", null, "name a VM, or remove the field to back up all VMs")
            : request;
    }
}
