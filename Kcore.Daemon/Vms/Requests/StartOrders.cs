using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Validates the order in which VMs start. Pure.</summary>
internal static class StartOrders
{
    /// <summary>Returns the order after a request. A null value keeps that of <paramref name="present"/>, and an empty name removes the order.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static StartOrder? Check(string? after, int? seconds, StartOrder? present = null)
    {
        string? vm = after is null ? present?.Vm : string.IsNullOrWhiteSpace(after) ? null : ObjectName.Check(after, "VM");
        if (seconds is < 1 or > StartOrder.MaxSeconds || (seconds is not null && vm is null))
        {
            throw Errors.Invalid(
                $"the time to wait for another VM must be 1 to {StartOrder.MaxSeconds} seconds, and needs the name of that VM",
                Remedy.Run("kctl set vm --help"));
        }

        return vm is null ? null : new StartOrder(vm, seconds ?? present?.Seconds ?? StartOrder.UsualSeconds);
    }

    /// <summary>Refuses an order in which a VM waits for itself. Two nodes can still close a cycle at the same moment, which the time limits end.</summary>
    /// <param name="awaitedBy">Returns the VM for which another one waits.</param>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static void CheckAcyclic(string vm, string after, Func<string, string?> awaitedBy)
    {
        List<string> chain = [vm];
        string? link = after;
        for (; link is not null && !chain.Contains(link, StringComparer.Ordinal); link = awaitedBy(link))
        {
            chain.Add(link);
        }

        if (link == vm)
        {
            throw Errors.Invalid(
                $"VM '{vm}' would wait for itself: {string.Join(" after ", chain)} after {vm}",
                chain.Count > 1 ? Remedy.StartAtOnce(chain[^1]) : Remedy.ListVms);
        }
    }
}
