using Kcore.Contracts;

namespace Kcore.Ctl.Manifests;

/// <summary>Reads manifests of <c>kind: Backup</c>. The fields correspond to the flags of <c>kctl create backup</c>. The daemon validates the values.</summary>
internal static class BackupManifest
{
    public static CreateBackupRequest Read(string name, Fields spec)
    {
        var request = new CreateBackupRequest
        {
            Name = name,
            To = spec.Text("to"),
            At = spec.Text("at"),
            Nodes = spec.Texts("nodes"),
            Vms = spec.Restriction("vms"),
            KeepDaily = spec.Number("keepDaily"),
            KeepWeekly = spec.Number("keepWeekly"),
            KeepMonthly = spec.Number("keepMonthly"),
            Limit = spec.Text("limit"),
            Check = spec.Flag("check"),
            Boot = spec.Flag("boot"),
        };
        spec.End();
        return request.Vms is []
            ? throw spec.WrongAt("vms", "has no entries", null, "name a VM, or remove the field to back up all VMs")
            : request;
    }
}
