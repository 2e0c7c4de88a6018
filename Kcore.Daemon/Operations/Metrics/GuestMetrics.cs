using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Operations.Metrics;

/// <summary>Exports what the guests of this node use. The figures come from the host, so guests need no agent.</summary>
internal sealed class GuestMetrics(UsageMeter meter, VmTable table, VmReports reports, BackupSchedules backups)
{
    public void AddTo(MetricsText text)
    {
        VmRecord[] vms = [.. table.Current.Current.Records.Values.Where(v => v.IsHere)];
        ImmutableDictionary<string, GuestCounters> guests = meter.Read().Guests;
        DiskInfo[] disks = [.. vms.SelectMany(vm => reports.DisksOf(vm))];

        text.Gauge("kcore_vm_cpus", "vCPUs of a running VM.", OfGuests("vm", g => g.Processors));
        text.Counter("kcore_vm_cpu_seconds_total", "CPU time of the hypervisor of a VM.", OfGuests("vm", g => g.CpuTime?.TotalSeconds));
        text.Counter("kcore_vm_cpu_wait_seconds_total", "Time that vCPUs have waited for a CPU.", OfGuests("vm", g => g.WaitSeconds));
        text.Gauge("kcore_vm_memory_bytes", "Configured memory of a VM.", vms.Select(v => new Sample(v.Spec.MemoryBytes, ("vm", v.Name))));
        text.Gauge("kcore_vm_memory_used_bytes", "Memory of the host that the hypervisor of a VM uses.", OfGuests("vm", g => g.MemoryBytes));
        text.Gauge("kcore_vm_disk_bytes", "Size of a disk as the guest sees it.", OfDisks(d => d.SizeBytes));
        text.Gauge("kcore_vm_disk_used_bytes", "Space that a disk uses on the host.", OfDisks(d => d.UsedBytes));
        text.Counter("kcore_vm_disk_read_bytes_total", "Data that the guest has read from a disk.", OfRequests(c => c.BytesRead));
        text.Counter("kcore_vm_disk_written_bytes_total", "Data that the guest has written to a disk.", OfRequests(c => c.BytesWritten));
        text.Counter("kcore_vm_disk_requests_total", "Completed reads, writes and flushes of a disk.", OfRequests(c => c.Operations));
        text.Counter("kcore_vm_disk_request_seconds_total", "Sum of the durations of these requests.", OfRequests(c => c.Seconds));
        text.Counter("kcore_vm_disk_errors_total", "Failed requests of a disk.", OfRequests(c => c.Errors));
        text.Counter("kcore_guest_received_bytes_total", "Traffic to all NICs of a guest.", OfGuests("guest", g => g.Received));
        text.Counter("kcore_guest_sent_bytes_total", "Traffic from all NICs of a guest.", OfGuests("guest", g => g.Sent));
        text.Gauge(
            "kcore_vm_backup_timestamp_seconds",
            "Beginning of the last reachable backup of a VM by a schedule; 0 if there is none although one was due.",
            from state in backups.Current
            from backup in state.Present.IntersectBy(vms.Select(v => v.Name), b => b.Vm, StringComparer.Ordinal)
            select new Sample(
                backup.Reach.Latest?.Made?.ToUnixTimeSeconds() ?? 0, ("vm", backup.Vm), ("schedule", state.Schedule.Name)));

        IEnumerable<Sample> OfGuests(string label, Func<GuestCounters, double?> read) =>
            guests.Where(g => read(g.Value) is not null).Select(g => new Sample(read(g.Value)!.Value, (label, g.Key)));

        IEnumerable<Sample> OfRequests(Func<DriveCounters, double> read) =>
            from guest in guests
            from disk in guest.Value.Disks
            select new Sample(read(disk.Counters), ("vm", guest.Key), ("disk", disk.Disk), ("storage", disk.Storage));

        IEnumerable<Sample> OfDisks(Func<DiskInfo, long> read) => disks.Select(d => new Sample(read(d), ("vm", d.Vm!), ("disk", d.Name)));
    }
}
