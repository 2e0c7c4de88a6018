using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Nics.Learning;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>Finds out whether a guest of this node has a link, and whether it has its address.</summary>
internal sealed class PortCheck(VmReports reports, LocalVms locals, HomeNamespace home, TimeProvider time)
{
    public async Task<PortAnswer> AskAsync(ProbedPort port, CancellationToken token)
    {
        if (port.Vm is not null && reports.Describe(locals.Find(port.Vm)).Nics.Any(nic => nic.Device == port.Device && nic.Link == "down"))
        {
            return new PortAnswer(port.Device, PortState.Unplugged);
        }

        if (!HasCarrier(port.Device))
        {
            return new PortAnswer(port.Device, PortState.NoCarrier);
        }

        PortQuestion question = new(port.Device, PhysicalAddress.Parse(port.Mac), port.Address);
        IPAddress? used = await question.FindUsedAsync(home, time, token);
        return port.Address.Equals(used)
            ? new PortAnswer(port.Device, PortState.Answers)
            : new PortAnswer(port.Device, PortState.Silent, used);
    }

    private bool HasCarrier(string device)
    {
        using RouteSocket route = home.OpenRoute();
        return route.FindLink(device)?.Flags.HasFlag(LinkFlags.LowerUp) == true;
    }
}
