using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Transfers;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Manifests;

/// <summary>Asks the daemon what manifests would change. Nothing is changed.</summary>
/// <param name="updates">If true, existing objects would be changed to match their manifests. If false, a difference is an error.</param>
internal sealed class ManifestCheck(Session session, bool updates)
{
    /// <param name="manifests">The manifests: networks, then groups, VMs and backup schedules.</param>
    /// <returns>The receipt for each manifest, in the JSON of the daemon.</returns>
    /// <exception cref="ProblemException">An object cannot be created or changed. The message has the file and the line.</exception>
    public ImmutableArray<byte[]> Run(ImmutableArray<Manifest> manifests)
    {
        ImmutableArray<Manifest> networks = [.. manifests.Where(m => m is Manifest.Network)];
        byte[][] planned = networks.IsEmpty ? [] : Plan(networks);
        HashSet<string> missing = [.. planned.Select(p => Replies.Read(p, Replies.Json.ChangeReceipt)).Where(r => r.Verb == "would create").Select(r => r.Name)];
        CheckDistinct(manifests.OfType<Manifest.Vm>());
        var vms = new OrderedWork<Manifest.Vm, byte[]>(
            [.. manifests.OfType<Manifest.Vm>()], (vm, turn) => Check(session.In(turn), vm, missing))
        {
            AtOnce = ManifestRun.VmsAtOnce,
            EndsAll = _ => true,
        };
        return
        [
            .. planned,
            .. manifests.OfType<Manifest.Group>().Select(g => Check(g, () => session.Client.CreateGroup(g.Request, updates, dryRun: true))),
            .. vms.Run().Select(check => check.Result()),
            .. manifests.OfType<Manifest.Backup>().Select(b => Check(b, () => session.Client.CreateSchedule(b.Request, updates, dryRun: true))),
        ];
    }

    /// <summary>Refuses VMs that exclude each other. The daemon checks each one without the others.</summary>
    private static void CheckDistinct(IEnumerable<Manifest.Vm> vms)
    {
        HashSet<(string, string?)> names = [];
        Dictionary<(string? Node, string? Network, string Address), string> holders = [];
        foreach (Manifest.Vm vm in vms)
        {
            if (!names.Add((vm.Name.ToUpperInvariant(), vm.Request.TargetNode)))
            {
                throw CommandFailure.Invalid($"{vm.Place}: VM '{vm.Name}' is described twice");
            }

            // Networks of different nodes can have the same name and the same addresses.
            foreach (VmNicRequest nic in (vm.Request.Nics ?? []).Where(n => !string.IsNullOrWhiteSpace(n.Ip)))
            {
                (string?, string?, string Address) key = (vm.Request.TargetNode, nic.Network, nic.Ip!.Split('/')[0].Trim());
                if (!holders.TryAdd(key, vm.Name))
                {
                    throw CommandFailure.Invalid($"{vm.Place}: VM '{vm.Name}' has the same address as VM '{holders[key]}': {key.Address}");
                }
            }
        }
    }

    /// <summary>Checks all networks in one request, because two of them can exclude each other.</summary>
    private byte[][] Plan(ImmutableArray<Manifest> networks)
    {
        ImmutableArray<CreateNetworkRequest> requests = [.. networks.OfType<Manifest.Network>().Select(n => n.Request)];
        try
        {
            Reply<ImmutableArray<ChangeReceipt>> plan = session.Client.PlanNetworks(new NetworkPlanRequest { Networks = requests }, updates);
            return plan.Value.Length == networks.Length
                ? [.. OneOf.Each(plan, Replies.Json.ChangeReceipt).Select(r => r.Json)]
                : throw CommandFailure.BadReply("kcored's plan does not have an answer for each network");
        }
        catch (ProblemException failure)
        {
            Manifest? meant = networks is [var only] ? only : networks.FirstOrDefault(n => failure.Problem.Object == $"network/{n.Name}");
            throw meant?.Locate(failure) ?? failure;
        }
    }

    private static byte[] Check(Manifest manifest, Func<Reply<ChangeReceipt>> send)
    {
        try
        {
            return send().Json;
        }
        catch (ProblemException failure)
        {
            throw manifest.Locate(failure);
        }
    }

    /// <param name="missing">The networks that would be created before the VM.</param>
    private byte[] Check(Session own, Manifest.Vm vm, HashSet<string> missing)
    {
        ImmutableArray<string> planned = [.. (vm.Request.Nics ?? []).Select(n => n.Network).OfType<string>().Where(missing.Contains)];
        var dryRun = new DryRun { Update = updates, PlannedDisk = vm.From is not null, PlannedNetworks = planned };
        CreateVmRequest given = vm.Request with { Name = vm.RenamedFrom ?? vm.Name };
        try
        {
            CreateVmRequest request = vm.From is null ? given : CloneJob.RequestFor(session.Client, vm.From, given);
            return LongRequest.Run(
                own, $"VM '{vm.Name}'", ("nothing was changed", Remedy.ListVms),
                show => session.Client.CreateVm(request, dryRun, show)).Json;
        }
        catch (ProblemException failure)
        {
            throw vm.Locate(failure);
        }
    }
}
