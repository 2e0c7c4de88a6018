using System.Net;
using Kcore.Contracts;
using static Kcore.Contracts.VmCheck;

namespace Kcore.Daemon.Operations.Diagnosis;

/// <param name="Accepts">Whether the guest has accepted a TCP connection of its host.</param>
internal sealed record PortTrial(ForwardedPort Port, bool Accepts);

/// <summary>The checks for the reasons why clients do not reach a guest that answers ARP. Pure.</summary>
internal static class AccessChecks
{
    private const int PortsMax = 5;

    public static IEnumerable<VmCheck> Of(VmEvidence found)
    {
        // A guest that does not answer ARP accepts no connection, whether or not its ports are open.
        bool isUnreachable = found.Nics.Any(answer =>
            answer.Expected is not null && !answer.Expected.Equals(answer.Used)
            && found.Ports.Any(trial => !trial.Accepts && trial.Port.Network == answer.Nic.Network));
        VmCheck[] ports = isUnreachable ? [] : [Ports(found)];
        return [.. found.Nics.SelectMany(nic => Ipv6(found.Vm.Name, nic)), .. ports, Groups(found)];
    }

    private static IEnumerable<VmCheck> Ipv6(string vm, NicAnswer answer)
    {
        const string Name = "ipv6";
        if (answer is not { Ipv6: IPAddress address, Used: not null })
        {
            return [];
        }

        string at = $"at {address} on network {answer.Nic.Network}";
        return answer.AnswersIpv6
            ? [new(Name, Ok, $"the guest answers {at}")]
            : [new(Name, Warning, $"the guest does not answer {at}: it has not set up IPv6, or needs a restart", Remedy.OpenConsole(vm))];
    }

    private static VmCheck Ports(VmEvidence found)
    {
        const string Name = "ports";
        ForwardedPort[] closed = [.. found.Ports.Where(trial => !trial.Accepts).Select(trial => trial.Port)];
        if (closed is [])
        {
            return new(Name, Ok, found.Ports.IsEmpty ? "no TCP port is forwarded to it" : "the guest accepts all forwarded TCP ports");
        }

        string ports = string.Join(", ", closed.Take(PortsMax).Select(port => $"{port.TargetPort} (forwarded from {port.Port})"));
        return new(
            Name, Failed, $"the guest accepts no connection on port {ports}: no program listens, or its own firewall refuses",
            Remedy.OpenConsole(found.Vm.Name));
    }

    /// <summary>The text names no other guest, because a user who is limited to this VM can read it.</summary>
    private static VmCheck Groups(VmEvidence found)
    {
        const string Name = "groups";
        RefusedConnection? most = found.Refused.MaxBy(refused => refused.Times);
        if (most is not null)
        {
            IEnumerable<string> ports = found.Refused.Where(other => (other.Group, other.IsOutgoing) == (most.Group, most.IsOutgoing))
                .OrderByDescending(other => other.Times).Select(other => other.Port).Distinct(StringComparer.Ordinal).Take(PortsMax);
            string what = most.IsOutgoing == true ? "connections of the guest to" : "connections to the guest at";
            string text = $"firewall group {most.Group} has refused {what} {string.Join(", ", ports)} within the last hour";
            return new(Name, Warning, text, Remedy.ShowGroup(most.Group));
        }

        VmGroupInfo[] limiting = [.. found.Groups.Where(group => group.Allow is not null)];
        return limiting is [var first, ..] && limiting.All(group => group.Allow is []) && found.Ports.IsEmpty
            ? new(Name, Warning, $"firewall group {first.Name} lets nobody connect to the guest", Remedy.ShowGroup(first.Name))
            : new(Name, Ok, "no firewall group has refused a connection within the last hour");
    }
}
