using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Measures what this host and its guests use. Reads the kernel only when somebody asks.</summary>
internal sealed class UsageMeter(
    LocalNode self, AttachmentTable attachments, VmTable vms, LocalVms locals, VmDirectories directories, DataplaneReports kernel, GuestMemory guestMemory,
    HypervisorCounters hypervisors, TimeProvider time) : IDisposable
{
    /// <summary>Shortest time for a rate. Processor time is counted in steps of 10 ms.</summary>
    private static readonly TimeSpan Shortest = TimeSpan.FromSeconds(1);

    /// <summary>If the last reading is older, its average says little about the present.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(15);

    private readonly SemaphoreSlim _turn = new(1, 1);
    private UsageReading? _last;
    private NodeUsage? _usage;

    /// <summary>The last two results of <see cref="SampleAsync"/>, the newer one first.</summary>
    private volatile UsageReading[] _samples = [];

    /// <summary>Returns the usage since the previous call, or else since a recent sample. Waits one second if there is neither.</summary>
    public async Task<NodeUsage> MeasureAsync(CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        UsageReading now = await ReadAsync(token);
        if (_last is { } recent && _usage is { } known && now.At - recent.At < Shortest)
        {
            return known;
        }

        if (_last is null || now.At - _last.At > Longest)
        {
            _last = Array.Find(_samples, sample => now.At - sample.At >= Shortest && now.At - sample.At <= Longest + (2 * Shortest));
        }

        if (_last is null)
        {
            _last = now;
            await Task.Delay(Shortest, time, token);
            now = await ReadAsync(token);
        }

        (_usage, _last) = (now.Since(_last, self.Name), now);
        return _usage;
    }

    public void Dispose() => _turn.Dispose();

    /// <summary>Takes the regular reading for the charts.</summary>
    public async Task<UsageReading> SampleAsync(CancellationToken token)
    {
        UsageReading now = await ReadAsync(token);
        _samples = [now, .. _samples.Take(1)];
        return now;
    }

    /// <summary>The counters of the disks are those of the last <see cref="ReadAsync"/>.</summary>
    public UsageReading Read()
    {
        (long memory, long? available) = HostMemory.Read();
        ImmutableDictionary<string, DeviceTraffic> devices = ProcText.Devices(File.ReadAllText("/proc/net/dev"));
        var drops = kernel.Status.Current.Drops.ToLookup(d => d.Nic, d => (long)d.Count.Packets, StringComparer.Ordinal);
        DriveInfo disk = new(Directory.Exists(directories.Data) ? directories.Data : "/");
        ImmutableDictionary<string, GuestCounters>.Builder guests = ImmutableDictionary.CreateBuilder<string, GuestCounters>(StringComparer.Ordinal);
        foreach (VmRecord vm in vms.Current.Current.Records.Values.Where(v => v.IsHere))
        {
            LocalVm local = locals.Of(vm);
            VmStatus status = local.Status.Current;
            QemuCounters? counted = hypervisors.Of(local);
            guests[vm.Name] = new GuestCounters(status.Process?.CpuTime(), status.Process?.MemoryBytes(), 0, 0, 0)
            {
                Processors = status.Size?.Cpu,
                Disks = DiskActivity.Of(vm, counted),
                WaitSeconds = counted is null ? null : status.Process?.WaitTime(counted.Threads)?.TotalSeconds,
                GuestMemoryBytes =
                    guestMemory.UsedBy(local) is { } used ? Math.Min(used, status.Size?.MemoryBytes ?? vm.Spec.MemoryBytes) : null,
            };
        }

        foreach (AttachmentRecord nic in attachments.Current.Current.Wanted)
        {
            GuestCounters guest = guests.GetValueOrDefault(nic.Name) ?? new GuestCounters(null, null, 0, 0, 0);

            // What the host sends to the port is what the guest receives.
            DeviceTraffic traffic = devices.GetValueOrDefault(nic.Device) ?? new DeviceTraffic(0, 0, 0);
            guests[nic.Name] = guest with { Received = guest.Received + traffic.SentBytes, Sent = guest.Sent + traffic.ReceivedBytes, Dropped = guest.Dropped + traffic.Dropped };
        }

        foreach (IGrouping<string, long> dropped in drops.Where(d => guests.ContainsKey(d.Key)))
        {
            guests[dropped.Key] = guests[dropped.Key] with { Dropped = guests[dropped.Key].Dropped + dropped.Sum() };
        }

        return new UsageReading(
            TimeSpan.FromTicks(time.GetElapsedTime(0).Ticks), ProcText.BusyTime(File.ReadAllText("/proc/stat")), Environment.ProcessorCount,
            memory, memory - (available ?? 0), disk.TotalSize, disk.TotalSize - disk.AvailableFreeSpace)
        {
            Guests = guests.ToImmutable(),
            Cards = devices.Where(device => IsCard(device.Key)).ToImmutableDictionary(StringComparer.Ordinal),
        };
    }

    private async Task<UsageReading> ReadAsync(CancellationToken token)
    {
        await hypervisors.RefreshAsync(token);
        return Read();
    }

    /// <summary>Bridges, bonds, VLANs and tunnels would count bytes twice. The card of a host in a container has no hardware.</summary>
    private static bool IsCard(string name) =>
        name is ['e', 't', 'h', >= '0' and <= '9'] || Directory.Exists($"/sys/class/net/{name}/device");
}
