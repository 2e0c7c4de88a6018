using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Health;

/// <summary>The way to the newest data of a VM whose disk has failed on a node that still works.</summary>
internal sealed record DiskAdvice(string Text, Remedy? Next)
{
    /// <summary>Prefers the replica. Only its node knows whether an outdated one is usable, and the failover asks that node.</summary>
    public static DiskAdvice Of(VmRecord vm, VmDisks disks, VmSet known, CatalogSnapshot now)
    {
        if (vm.Protection?.Peer is not { } peer || now.View.Removals.ContainsKey(peer))
        {
            return WithoutReplica(vm, disks, known, now);
        }

        Remedy failover = Remedy.FailOver(vm.Name);
        string text = vm.Protection.IsDegraded
            ? $"its replica on node {now.NameOf(peer)} is not current; a failover first says whether it is usable, or else names a backup"
            : $"it can continue with its replica on node {now.NameOf(peer)}";
        return new DiskAdvice(text, failover);
    }

    /// <summary>
    /// For disks that have failed a request, and have no current replica. Most of their data is probably still readable.
    /// </summary>
    public static DiskAdvice AfterError(CatalogSnapshot now)
    {
        Member? self = now.Gossip.Members.Find(now.Gossip.Members.Self);
        return new DiskAdvice(
            "check the drive, and save the data of the guest; then migrate the VM, or restore a backup if its disk stays unreadable",
            self is null ? Remedy.ShowStatus : FailedDrives.ShowKernelLog(self, now));
    }

    /// <remarks>The restore lacks <c>--force</c>, so it does not end a guest that runs.</remarks>
    public static DiskAdvice WithoutReplica(VmRecord vm, VmDisks disks, VmSet known, CatalogSnapshot now)
    {
        if (disks.UnmountedOf(vm, known) is { Problem: var problem })
        {
            return new DiskAdvice(string.Join("; ", problem.Details.Prepend(problem.Message)), problem.Remedy);
        }

        Remedy? restore = now.View.Vms.FirstOrDefault(v => v.Fact.Id == vm.Id) is { } hosted
            ? RestoreAdvice.CommandFor(hosted.Fact, now, replaces: true)
            : null;
        return new DiskAdvice(
            disks.ShortOf(vm)?.Advice ?? "a backup or a snapshot can replace it; if the guest still runs, save its newer data first",
            restore?.Anywhere() ?? Remedy.Run("kctl restore vm --help"));
    }
}
