using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Manifests;

namespace Kcore.Ctl.Commands;

/// <summary>Asks the daemon what manifests would change. Nothing is changed.</summary>
/// <param name="updates">If true, existing objects would be changed to match their manifests. If false, a difference is an error.</param>
internal sealed class ManifestCheck(Session session, bool updates)
{
    private readonly string? _update = updates ? "true" : null;

    /// <param name="manifests">The manifests: networks, then groups, VMs and backup schedules.</param>
    /// <returns>The receipt for each manifest, in the JSON of the daemon. Null for a VM that its node cannot check.</returns>
    /// <exception cref="CommandFailure">An object cannot be created or changed. The message has the file and the line.</exception>
    public ImmutableArray<byte[]?> Run(ImmutableArray<Manifest> manifests)
    {
        ImmutableArray<Manifest> networks = [.. manifests.Where(m => m is Manifest.Network)];
        byte[][] planned = networks.IsEmpty ? [] : Plan(networks);
        HashSet<string> missing = [.. planned.Select(p => Replies.Read(p, Replies.Json.ChangeReceipt)).Where(r => r.Verb == "would create").Select(r => r.Name)];
        CheckDistinct(manifests.OfType<Manifest.Vm>());
        return
        [
            .. planned,
            .. manifests.OfType<Manifest.Group>().Select(g => Check(g, Routes.Groups, g.Request, Replies.Json.CreateGroupRequest)),
            .. manifests.OfType<Manifest.Vm>().Select(vm => Check(vm, missing)),
            .. manifests.OfType<Manifest.Backup>().Select(b => Check(b, Routes.Backups, b.Request, Replies.Json.CreateBackupRequest)),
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
            byte[] plan = session.Client.Post(
                Paths.With(Routes.NetworkPlan, "update", updates ? null : "false"), new NetworkPlanRequest { Networks = requests }, Replies.Json.NetworkPlanRequest);
            return Replies.ReadList(plan, Replies.Json.ImmutableArrayChangeReceipt).Length == networks.Length
                ? [.. JsonNode.Parse(plan)!.AsArray().Select(r => Encoding.UTF8.GetBytes(r!.ToJsonString()))]
                : throw CommandFailure.BadReply("kcored's plan does not have an answer for each network");
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound && failure.Problem.Message.Contains("no such resource", StringComparison.Ordinal))
        {
            // An older daemon does not have this route.
            return [.. requests.Select(r => session.Client.Post(Paths.With(Paths.With(Routes.Networks, "dryRun", "true"), "update", _update), r, Replies.Json.CreateNetworkRequest))];
        }
        catch (CommandFailure failure)
        {
            // The message begins with the name of the network, if there are several.
            Manifest? meant = networks is [var only] ? only : networks.FirstOrDefault(n => failure.Problem.Message.StartsWith($"network '{n.Name}'", StringComparison.Ordinal));
            throw meant?.Locate(failure) ?? failure;
        }
    }

    private byte[] Check<T>(Manifest manifest, string route, T request, JsonTypeInfo<T> type)
    {
        try
        {
            return session.Client.Post(Paths.With(Paths.With(route, "dryRun", "true"), "update", _update), request, type);
        }
        catch (CommandFailure failure)
        {
            throw manifest.Locate(failure);
        }
    }

    /// <param name="missing">The networks that would be created before the VM.</param>
    private byte[]? Check(Manifest.Vm vm, HashSet<string> missing)
    {
        ImmutableArray<string> planned = [.. (vm.Request.Nics ?? []).Select(n => n.Network).OfType<string>().Where(missing.Contains)];
        string path = Paths.With(Paths.With(Routes.Vms, "dryRun", "true"), "update", _update);
        path = planned.Aggregate(Paths.With(path, "plannedDisk", vm.From is null ? null : "true"), (p, network) => Paths.With(p, "plannedNetwork", network));
        CreateVmRequest request = vm.Request with { Name = vm.RenamedFrom ?? vm.Name };
        try
        {
            return LongRequest.Run(session, path, request, Replies.Json.CreateVmRequest, $"VM '{vm.Name}'", ("nothing was changed", "kctl get vms"));
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound && planned.Any(n => failure.Problem.Message.StartsWith($"network '{n}'", StringComparison.Ordinal)))
        {
            // A node with an older version does not know planned networks.
            return null;
        }
        catch (CommandFailure failure)
        {
            throw vm.Locate(failure);
        }
    }
}
