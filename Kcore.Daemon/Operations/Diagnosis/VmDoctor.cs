using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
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
    GroupReports groups, HomeNamespace home, TimeProvider time)
{
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(2);

    public async Task<VmDiagnosis> RunAsync(VmRecord vm, CancellationToken token) =>
        VmCheckRules.Of(await CollectAsync(vm, token)) with { CheckedAt = time.GetUtcNow() };

    private async Task<VmEvidence> CollectAsync(VmRecord vm, CancellationToken token)
    {
        VmDetail detail = reports.Describe(vm);
        var found = new VmEvidence(detail.Summary)
        {
            Backups = [.. from schedule in backups.List() from own in schedule.Vms where own.Vm == vm.Name select (schedule.Name, own)],
        };
        if (detail.Summary.State != "Running")
        {
            return found;
        }

        // The measurement comes first, because the answers of a guest with a wrong address count as dropped.
        NodeUsage usage = await meter.MeasureAsync(token);
        LocalVm local = locals.Of(vm);
        Task<AgentState> agent = local.Monitor is QmpMonitor guest
            ? local.Agent.ProbeAsync(guest, directories.Of(vm).Agent, token)
            : Task.FromResult(AgentState.Absent);
        Task<PortTrial[]> ports = Task.WhenAll(
            from port in reports.PortsOf(vm)
            where port.Protocol == "tcp"
            let nic = detail.Nics.FirstOrDefault(nic => nic.Network == port.Network && (nic.Name ?? vm.Name) == port.Target)
            let address = AddressIn(nic is null ? port.Target : nic.Address)
            where address is not null
            select TryAsync(port, address, token));
        return found with
        {
            Nics = [.. await Task.WhenAll(detail.Nics.Select(nic => AskAsync(nic, token)))],
            Ports = [.. await ports],
            Groups = [.. detail.Groups ?? [], .. detail.InheritedGroups ?? []],
            Refused = groups.RefusedAt(vm.Name),
            Agent = await agent,
            Usage = usage.Guests.FirstOrDefault(other => other.Name == vm.Name),
            Neighbours = [.. usage.Guests.Where(other => other.Name != vm.Name)],
            IsHypervisorSilent = local.Monitor is QmpMonitor && counters.Of(local) is null,
            DiskErrors = DiskActivity.Of(vm, counters.Of(local)).Sum(disk => disk.Counters.Errors),
        };
    }

    private static IPAddress? AddressIn(string? text) => IPAddress.TryParse(text?.Split('/')[0], out IPAddress? address) ? address : null;

    /// <summary>No firewall group limits a host, so only the guest can refuse this connection.</summary>
    private async Task<PortTrial> TryAsync(ForwardedPort port, IPAddress address, CancellationToken token)
    {
        using Socket socket = home.Run(() => new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp));
        try
        {
            Task ConnectAsync(CancellationToken limited) => socket.ConnectAsync(address, port.TargetPort, limited).AsTask();
            return new PortTrial(port, await TimeLimit.TryAsync(ConnectAsync, AnswerLimit, time, token));
        }
        catch (SocketException)
        {
            return new PortTrial(port, Accepts: false);
        }
    }

    private async Task<NicAnswer> AskAsync(VmNicInfo nic, CancellationToken token)
    {
        (IPAddress? expected, IPAddress? ipv6) = (AddressIn(nic.Address ?? nic.LearntAddress), AddressIn(nic.Ipv6Address));
        if (expected is null || nic.Link is not null)
        {
            return new NicAnswer(nic, expected, Used: null);
        }

        var question = new PortQuestion(nic.Device, PhysicalAddress.Parse(nic.Mac), expected);
        IPAddress? used = await question.FindUsedAsync(home, time, token);
        return new NicAnswer(nic, expected, used)
        {
            Ipv6 = ipv6,
            AnswersIpv6 = used is not null && ipv6 is not null
                && await (question with { Address = ipv6 }).IsAnsweredAsync(home, AnswerLimit, time, token),
        };
    }
}
