using System.Collections.Concurrent;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>
/// Passes the data disks of a replaced VM to its successor. In between, they are detached disks whose names end with a digest of the
/// origin. So they wait for the next apply if this one fails, and no other VM of the same name gets them. Thread-safe.
/// </summary>
/// <param name="origin">See <see cref="CreationMark.AddTo"/>.</param>
internal sealed class DiskHandover(Cluster cluster, string origin)
{
    private readonly string _suffix = CreationMark.DigestOf(origin);
    private readonly ConcurrentBag<(string Vm, string Disk)> _released = [];
    private readonly ConcurrentBag<string> _deleted = [];

    /// <summary>The disks that a list has shown as waiting. A later list lacks them if their node does not answer in time.</summary>
    private readonly ConcurrentBag<(string Vm, string Disk)> _seen = [];

    /// <summary>Refuses a replacement while an earlier one has left a disk, because the successor would get that one.</summary>
    public void CheckFree(string vm, string[] disks)
    {
        if (Waiting(vm, disks).Values.FirstOrDefault() is { } stale)
        {
            throw ProblemException.Invalid(
                $"an earlier replacement of VM '{vm}' has left the disk {stale.Name}", Remedy.ListDisks, "attach or delete it first");
        }
    }

    /// <summary>Detaches a disk of a stopped VM.</summary>
    public void Release(string vm, string disk)
    {
        DiskInfo detached = cluster.Forwarded(client => client.DetachDisk(vm, disk, _suffix));
        if (!cluster.Poll(() => Waiting(vm, [disk]).Count > 0, isThere => isThere || detached.State != "Detaching"))
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"VM '{vm}' was not deleted, because its disk '{disk}' cannot be passed on",
                [$"disk '{detached.Name}' is {detached.State.ToLowerInvariant()}"],
                Remedy.ListDisks));
        }

        _released.Add((vm, disk));
    }

    /// <summary>Notes that this apply has found the VM. No earlier apply can then have left disks for its successor.</summary>
    public void NoteDeletion(string vm) => _deleted.Add(vm);

    /// <summary>Returns the node on which disks wait for a new VM, or null.</summary>
    /// <inheritdoc cref="NodeFor(string, string[], DiskReport)" path="/exception"/>
    public string? NodeFor(CreateVmRequest vm)
    {
        string[] disks = [.. (vm.Disks ?? []).Where(disk => disk.Image is null).Select(disk => disk.Name).OfType<string>()];
        return NodeFor(vm.Name, disks, ReportFor(disks));
    }

    /// <exception cref="ProblemException">The disks may wait on a node that does not answer.</exception>
    public string? NodeFor(string vm, string[] disks, DiskReport report)
    {
        // The disks of a VM wait on one node.
        string? node = Waiting(vm, disks, report).Values.FirstOrDefault()?.Node;
        if (node is not null || report.Missing.IsEmpty || _deleted.Contains(vm, StringComparer.Ordinal))
        {
            return node;
        }

        throw new ProblemException(new Problem(
            ErrorCode.FailedPrecondition,
            $"VM '{vm}' gets no empty data disks, because an unfinished replacement may have left its disks on a node that does not answer",
            [.. report.Missing, "wait for that node, or remove it; if the VM is new, apply without its data disks first, and then add them"],
            Remedy.ListNodes));
    }

    /// <summary>If disks wait for a VM, attaches all that it lacks, so that the guest sees them in the configured order.</summary>
    public void Attach(Value prior, Value planned)
    {
        string vm = planned["name"].AsText!;
        string[] added = [.. VmRequests.AddedDisks(prior, planned)];
        Dictionary<string, DiskInfo> waiting = Waiting(vm, added);
        foreach (Value disk in planned["disks"].Items.Where(disk => waiting.Count > 0 && added.Contains(disk["name"].AsText)))
        {
            var request = new AttachDiskRequest
            {
                Name = disk["name"].AsText,
                From = waiting.GetValueOrDefault(disk["name"].AsText!)?.Name,
                SizeBytes = Succession.BytesOf(disk),
                StorageName = disk["storage_name"].AsText,
                Backup = disk["backup"] is not Value.Flag { Content: false },
            };
            _ = cluster.Forwarded(client => client.AttachDisk(vm, request));
        }
    }

    /// <summary>Says of each new entry whether it gets earlier data, if there may be any.</summary>
    public void Announce(string vm, string[] added, Warn warn)
    {
        DiskReport report = ReportFor(added);
        Dictionary<string, DiskInfo> waiting = Waiting(vm, added, report);
        string[] former = [.. report.Disks.Where(kept => kept.FormerVm == vm).Select(kept => kept.Name)];
        foreach (string disk in added.Where(disk => !_released.Contains((vm, disk))))
        {
            string empty = $"VM '{vm}' gets the empty disk {disk}";
            if (waiting.ContainsKey(disk))
            {
                warn($"VM '{vm}' gets the disk {disk} that an unfinished replacement has left as {NameOf(vm, disk)}");
            }
            else if (former.Length > 0)
            {
                warn($"{empty}, and its former disk {string.Join(", ", former)} stays detached" + (former.Contains($"{vm}-{disk}")
                    ? $"; to use it, apply without this entry, and attach it first: kctl attach disk {vm} --from {vm}-{disk} --name {disk}"
                    : ""));
            }
            else if (!report.Missing.IsEmpty)
            {
                warn($"{empty}, although not all nodes have listed their detached disks: {string.Join("; ", report.Missing)}");
            }
        }
    }

    /// <summary>Returns the detached disks that wait for entries of a VM.</summary>
    /// <exception cref="ProblemException">An entry has data that it cannot get. An empty disk must not take its place.</exception>
    public Dictionary<string, DiskInfo> Waiting(string vm, string[] disks, DiskReport report)
    {
        Dictionary<string, DiskInfo> waiting = [];
        foreach (string disk in disks)
        {
            DiskInfo[] left = [.. report.Disks.Where(kept => kept.FormerVm == vm && HasAnyOrigin(kept.Name, vm, disk))];
            DiskInfo[] found = [.. left.Where(kept => kept.Name == NameOf(vm, disk))];
            if (found is [var only])
            {
                waiting[disk] = only;
                _seen.Add((vm, disk));
            }
            else if (found.Length > 1 || _seen.Contains((vm, disk)) || _released.Contains((vm, disk)))
            {
                throw new ProblemException(new Problem(
                    ErrorCode.FailedPrecondition,
                    $"VM '{vm}' needs the detached disk {NameOf(vm, disk)}, which {found.Length} nodes list",
                    report.Missing,
                    Remedy.ListDisks));
            }
            else if (left is [var foreign, ..])
            {
                throw ProblemException.Invalid(
                    $"a replacement of VM '{vm}' from another computer, directory or workspace has left the disk {foreign.Name}",
                    Remedy.ListDisks,
                    $"to use it, apply from there; or apply without this entry, stopped and with target_node = \"{foreign.Node}\", "
                        + $"and attach it: kctl attach disk {vm} --from {foreign.Name} --name {disk}",
                    "for an empty disk, give the entry another name");
            }
        }

        return waiting;
    }

    private string NameOf(string vm, string disk) => $"{vm}-{disk}-{_suffix}";

    private DiskReport ReportFor(string[] disks) => disks is [] ? new DiskReport([], []) : cluster.Client.ListDisks().Value;

    private Dictionary<string, DiskInfo> Waiting(string vm, string[] disks) => Waiting(vm, disks, ReportFor(disks));

    private bool HasAnyOrigin(string name, string vm, string disk) => name.Length == NameOf(vm, disk).Length
        && name.StartsWith($"{vm}-{disk}-", StringComparison.Ordinal) && name[^_suffix.Length..].All(char.IsAsciiHexDigitLower);
}
