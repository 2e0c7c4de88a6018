using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Operations.Diagnosis;

/// <summary>Collects the evidence for <see cref="VmCheckRules"/> on the node of a VM.</summary>
internal sealed class VmDoctor(
    VmReports reports, LocalVms locals, VmDirectories directories, UsageMeter meter, HypervisorCounters counters, BackupReports backups,
    HomeNamespace home, TimeProvider time)
{
    public async Task<VmDiagnosis> RunAsync(VmRecord vm, CancellationToken token)
    {
        VmDetail detail = reports.Describe(vm);
        var found = new VmEvidence(detail.Summary)
        {
            Backups = [.. from schedule in backups.List() from own in schedule.Vms where own.Vm == vm.Name select (schedule.Name, own)],
        };
        if (detail.Summary.State != "Running")
        {
            return VmCheckRules.Of(found);
        }

        // The measurement comes first, because the answers of a guest with a wrong address count as dropped.
        NodeUsage usage = await meter.MeasureAsync(token);
        LocalVm local = locals.Of(vm);
        Task<AgentState> agent = local.Monitor is QmpMonitor guest
            ? local.Agent.ProbeAsync(guest, directories.Of(vm).Agent, token)
            : Task.FromResult(AgentState.Absent);
        return VmCheckRules.Of(found with
        {
            Nics = [.. await Task.WhenAll(detail.Nics.Select(nic => AskAsync(nic, token)))],
            Agent = await agent,
            Usage = usage.Guests.FirstOrDefault(other => other.Name == vm.Name),
            Neighbours = [.. usage.Guests.Where(other => other.Name != vm.Name)],
            IsHypervisorSilent = local.Monitor is QmpMonitor && counters.Of(local) is null,
            DiskErrors = DiskActivity.Of(vm, counters.Of(local)).Sum(disk => disk.Counters.Errors),
        });
    }

    private async Task<NicAnswer> AskAsync(VmNicInfo nic, CancellationToken token)
    {
        string? text = (nic.Address ?? nic.LearntAddress)?.Split('/')[0];
        if (!IPAddress.TryParse(text, out IPAddress? expected) || nic.Link is not null)
        {
            return new NicAnswer(nic, expected, Used: null);
        }

        var question = new PortQuestion(nic.Device, PhysicalAddress.Parse(nic.Mac), expected);
        return new NicAnswer(nic, expected, await question.FindUsedAsync(home, time, token));
    }
}
