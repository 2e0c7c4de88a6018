using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Monitors;
using static Kcore.Contracts.VmCheck;

namespace Kcore.Daemon.Operations.Diagnosis;

/// <param name="Expected">Null if Kcore does not know the address.</param>
/// <param name="Used">The address at which the guest answers at its port. Null if it is silent.</param>
internal sealed record NicAnswer(VmNicInfo Nic, IPAddress? Expected, IPAddress? Used)
{
    /// <summary>The IPv6 address that Kcore has assigned. Null if there is none.</summary>
    public IPAddress? Ipv6 { get; init; }

    public bool AnswersIpv6 { get; init; }
}

/// <summary>What the node of a VM has found out about it.</summary>
internal sealed record VmEvidence(VmSummary Vm)
{
    public ImmutableArray<NicAnswer> Nics { get; init; } = [];

    /// <summary>The forwarded TCP ports.</summary>
    public ImmutableArray<PortTrial> Ports { get; init; } = [];

    /// <summary>The firewall groups that limit the VM.</summary>
    public ImmutableArray<VmGroupInfo> Groups { get; init; } = [];

    public ImmutableArray<RefusedConnection> Refused { get; init; } = [];

    public AgentState Agent { get; init; }

    public GuestUsage? Usage { get; init; }

    /// <summary>True if QEMU has not told its counters.</summary>
    public bool IsHypervisorSilent { get; init; }

    /// <summary>The other guests of the node.</summary>
    public ImmutableArray<GuestUsage> Neighbours { get; init; } = [];

    /// <summary>The failed requests of all disks since the start of the hypervisor.</summary>
    public long DiskErrors { get; init; }

    /// <summary>The VM in each schedule that includes it.</summary>
    public ImmutableArray<(string Schedule, VmBackups State)> Backups { get; init; } = [];
}

/// <summary>Turns evidence into checks, and chooses the verdict. Pure.</summary>
internal static class VmCheckRules
{
    /// <summary>The part of the time for which the vCPUs may wait.</summary>
    private const double CpuWaitMax = 0.2;

    /// <summary>From this part on, a guest has used up its vCPUs or its memory.</summary>
    private const double UsedUp = 0.9;

    /// <summary>With this average number of requests in progress, the guest nearly always waits for a disk.</summary>
    private const double BusyQueue = 0.7;

    /// <summary>Several times the latency of a rotating drive.</summary>
    private const double SlowSeconds = 0.05;

    public static VmDiagnosis Of(VmEvidence found)
    {
        bool runs = found.Vm.State == "Running";
        IEnumerable<VmCheck> nics = found.Nics.Select(nic => Network(found.Vm.Name, nic));
        VmCheck[] ofGuest = runs ? [.. nics, .. AccessChecks.Of(found), .. Load(found), Agent(found)] : [];
        ImmutableArray<VmCheck> checks = [State(found.Vm), .. ofGuest, Replica(found.Vm), Backup(found)];
        VmCheck verdict = checks.FirstOrDefault(check => check.Result == Failed) ?? checks.FirstOrDefault(check => check.Result == Warning)
            ?? new VmCheck("all", Ok, "no check has found a problem");
        return new VmDiagnosis(found.Vm.Name, found.Vm.Node, checks, verdict);
    }

    public static VmDiagnosis OfDeadNode(string vm, string node)
    {
        VmCheck state = new("state", Failed, $"node {node} of the VM does not answer", Remedy.ShowNode(node));
        return new VmDiagnosis(vm, node, [state], state);
    }

    private static VmCheck State(VmSummary vm)
    {
        string text = $"the VM is {vm.State.ToLowerInvariant()} on node {vm.Node}{(vm.Reason is null ? "" : $": {vm.Reason}")}";
        return vm.State switch
        {
            "Running" when vm.Reason is null => new("state", Ok, text),
            "Stopped" => new("state", Warning, text, Remedy.Start(vm.Name)),
            "Failed" or "Paused" => new("state", Failed, text, Remedy.ShowVm(vm.Name)),
            _ => new("state", Warning, text, Remedy.ShowVm(vm.Name)),
        };
    }

    private static VmCheck Network(string vm, NicAnswer answer)
    {
        const string Name = "network";
        string on = $"on network {answer.Nic.Network}";
        return answer switch
        {
            { Nic.Link: "down" } => new(Name, Failed, $"the link of the NIC {on} is set down", Remedy.SetLinkUp(vm, answer.Nic.Network)),
            { Nic.State: not "Ready" } => new(
                Name, Failed, $"the NIC {on} is not ready: {answer.Nic.Reason ?? answer.Nic.State}",
                Remedy.ShowNetwork(answer.Nic.Network)),
            { Expected: null } => new(Name, Warning, $"the guest has not used an address {on} yet", Remedy.OpenConsole(vm)),
            { Used: null } => new(
                Name, Failed, $"the guest does not answer ARP for {answer.Expected} {on}: it boots, hangs, or has not set up its NIC",
                Remedy.OpenConsole(vm)),
            _ when answer.Used.Equals(answer.Expected) => new(Name, Ok, $"the guest answers at {answer.Used} {on}"),
            _ => new(Name, Failed, $"the guest uses {answer.Used} instead of {answer.Expected} {on}", Remedy.OpenConsole(vm)),
        };
    }

    private static IEnumerable<VmCheck> Load(VmEvidence found)
    {
        double dropped = found.Usage?.Dropped ?? 0;
        yield return dropped < 1
            ? new("packets", Ok, "less than one packet a second is dropped")
            : new("packets", Warning, Text($"the ports of the guest drop {dropped:0} packets a second"), Remedy.ListNicsWide);
        yield return Disks(found);
        yield return Cpu(found);
        yield return Memory(found);
    }

    private static VmCheck Disks(VmEvidence found)
    {
        const string Name = "disks";
        DiskLoad? load = found.Usage?.Disk;
        if (found.IsHypervisorSilent)
        {
            return new(Name, Warning, "the hypervisor has not answered lately, so a drive may hang", Remedy.ShowStatus);
        }

        if (found.DiskErrors > 0)
        {
            return new(Name, Warning, Text($"{found.DiskErrors} requests have failed since the start"), Remedy.ShowVm(found.Vm.Name));
        }

        if (load?.LatencySeconds is null)
        {
            return new(Name, Ok, load is null ? "the hypervisor gives no figures" : "the disks are idle");
        }

        double bytes = load.Read + load.Written;
        string figures =
            Text($"{ByteSize.Text((long)bytes)}/s in {load.Operations:0} requests of {load.LatencySeconds * 1000:0.0} ms each");
        bool isSlow = load.LatencySeconds >= SlowSeconds, isBusy = load.Queue >= BusyQueue;
        bool hasBusierNeighbour = found.Neighbours.Any(other => other.Disk?.Queue >= Math.Max(BusyQueue, 2 * load.Queue));
        return (isBusy, isSlow) switch
        {
            (_, true) when hasBusierNeighbour =>
                new(Name, Warning, $"the disks are slow, and another VM of the node loads its own: {figures}", Remedy.ShowUsage),
            (true, _) => new(Name, Warning, $"the guest saturates its disks: {figures}", Remedy.ShowUsage),
            (_, true) => new(Name, Warning, $"the disks are slow: {figures}", Remedy.ShowUsage),
            _ => new(Name, Ok, figures),
        };
    }

    private static VmCheck Cpu(VmEvidence found)
    {
        double? part = found.Usage?.CpuWait / (found.Usage?.Processors ?? 1);
        string text = Text($"the vCPUs wait for a CPU of the host {part * 100:0} % of the time");

        // A vCPU that waits for the host has work too.
        double? busy = (found.Usage?.Cpu / (found.Usage?.Processors ?? 1)) + (part ?? 0);
        return part switch
        {
            null or < CpuWaitMax when busy >= UsedUp =>
                new("cpu", Warning, Text($"the guest uses up its vCPUs: {Math.Min(1, busy.Value) * 100:0} %"), Remedy.ShowUsage),
            null => new("cpu", Ok, "the hypervisor gives no figures"),
            < CpuWaitMax => new("cpu", Ok, text),
            _ => new("cpu", Warning, $"the guest gets too little CPU time: {text}", Remedy.ShowNodeUsage),
        };
    }

    private static VmCheck Memory(VmEvidence found)
    {
        long? used = found.Usage?.GuestMemoryBytes;
        long size = found.Vm.UntilRestart?.MemoryBytes ?? found.Vm.MemoryBytes;
        if (used is null)
        {
            return new("memory", Ok, "the guest gives no figures");
        }

        string figures = $"{ByteSize.Text(used.Value, size)}, without its caches";
        return used >= UsedUp * size
            ? new("memory", Warning, $"the guest has used up its memory: {figures}", Remedy.ShowVm(found.Vm.Name))
            : new("memory", Ok, $"the guest uses {figures}");
    }

    private static VmCheck Agent(VmEvidence found) => found.Agent switch
    {
        AgentState.Answers => new("agent", Ok, "the guest agent answers"),
        AgentState.Busy => new("agent", Ok, "the guest agent is in use"),
        AgentState.Silent => new("agent", Warning, "the guest agent runs, but does not answer", Remedy.OpenConsole(found.Vm.Name)),
        _ => new("agent", Ok, "the guest runs no agent"),
    };

    private static VmCheck Replica(VmSummary vm) => vm.Protected switch
    {
        null => new("replica", Ok, "the VM has no high availability"),
        true => new("replica", Ok, "the replica is complete"),
        false => new("replica", Warning, $"the VM cannot fail over: {vm.Ha?.Cause ?? "it lacks a replica"}", Remedy.ShowVm(vm.Name)),
    };

    private static VmCheck Backup(VmEvidence found)
    {
        (string schedule, VmBackups? failing) = found.Backups.FirstOrDefault(backup => backup.State.Failure is not null);
        if (failing is not null)
        {
            return new("backup", Warning, $"the last backup has failed: {failing.Failure!.Reason}", Remedy.ShowSchedule(schedule));
        }

        (schedule, VmBackups? lost) = found.Backups.FirstOrDefault(backup => backup.State.Unreachable is not null);
        if (lost is not null)
        {
            return new("backup", Warning, "no live node can read its latest backup", Remedy.ShowSchedule(schedule));
        }

        DateTime? latest = found.Backups.Max(backup => backup.State.Latest)?.UtcDateTime;
        string text = latest is null ? "no schedule has made a backup" : Text($"the last backup is of {latest:yyyy-MM-dd HH:mm} UTC");
        bool isLeftOut = latest is not null && found.Backups.All(backup => backup.State.IsScheduled == false);
        return new("backup", Ok, isLeftOut ? $"{text}, and no schedule makes a further one" : text);
    }

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
