using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Vms;

/// <summary><c>kctl inventory</c>: an inventory script for Ansible.</summary>
internal static class InventoryCommand
{
    private const string Scheme = "ssh://";

    public static Command Build(Func<ParseResult, Session> open)
    {
        var list = new Option<bool>("--list") { Description = "print all groups and VMs, which is the default; Ansible passes this flag" };
        var host = new Option<string?>("--host") { Description = "print only the variables of this VM", HelpName = "VM" };
        var jump = new Option<string?>("--jump")
        {
            Description = "the host through which ssh reaches all VMs, or none (default: that of KCORE_HOST, and the node of a VM if necessary)",
            HelpName = "USER@HOST",
        };
        var command = new CommandWithExamples(
            "inventory",
            "Print the VMs as an inventory for Ansible. It has a group for each label, network, node and state.",
            "kctl inventory",
            "kctl inventory --jump root@node-a") { list, host, jump };
        return command.Does(open, (parsed, session) =>
        {
            JsonObject inventory = AnsibleInventory.Of(Read(session, parsed.GetValue(jump) is { } given ? JumpOf(given) : null));
            if (session.Format == OutputFormat.Name)
            {
                throw CommandFailure.Instead("an inventory is a document: -o name does not apply", "name", "json");
            }

            session.PrintDocument(parsed.GetValue(host) is not { } name ? inventory : inventory["_meta"]!["hostvars"]![name]
                ?? throw new CommandFailure(new Problem(
                    ErrorCode.NotFound, $"the inventory has no host '{name}'", [], Remedy.Run("kctl inventory"))));
        });
    }

    private static ImmutableArray<InventoryVm> Read(Session session, string? jump)
    {
        KcoreClient client = session.Client;
        string serving = client.GetVersion().Value.Node;
        ImmutableArray<NodeSummary> nodes = client.Nodes();
        ImmutableArray<string> nat = client.NatNetworks();
        string remote = session.Surroundings.Variable(RemoteHost.Variable)?.Trim() ?? "";
        ImmutableArray<string> entrance = remote.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? [JumpOf(remote)] : [];
        bool reachesGuests = (remote.Length == 0 || !entrance.IsEmpty) && !nodes.Any(n => n.Name == serving && (n.Witness == true || n.VxlanDisabled));

        // Viewers and operators have no login on a host.
        bool isLimited = HttpsEndpoint.IsAddress(remote) && client.WhoAmI().Value.Role != "admin";
        ImmutableArray<string> JumpsTo(VmSummary vm) => jump is not null ? [jump]
            : isLimited ? []
            : reachesGuests && (vm.Node == serving || vm.Networks is not [var first, ..] || !nat.Contains(first)) ? entrance
            : [.. entrance, .. nodes.Where(n => n.Name == vm.Node).Take(1).Select(n => $"root@{n.HostAddress ?? n.Address}")];

        var specs = new VmSpecs(client);
        return [.. from vm in client.Vms() where HasAddress(client, vm) select new InventoryVm(vm, UserOf(specs, vm), JumpsTo(vm))];
    }

    /// <summary>The lease of a guest that does not answer may have gone to another computer, on which no playbook may run.</summary>
    private static bool HasAddress(KcoreClient client, VmSummary vm) => vm.Address is not null
        && (vm.AddressLearnt != true
            || (AskNodeOf(vm, () => client.PingVm($"{vm.Name}@{vm.Node}").Value) is { Answers: true } ping && ping.Address == vm.Address));

    private static string? UserOf(VmSpecs specs, VmSummary vm) =>
        SshCommand.UserOf((string?)(AskNodeOf(vm, () => specs.Of(vm))?["disks"] as JsonArray)?.FirstOrDefault()?["image"]);

    private static T? AskNodeOf<T>(VmSummary vm, Func<T?> ask)
        where T : class
    {
        try
        {
            return vm.State == "Unknown" ? null : ask();
        }
        catch (ProblemException failure) when (failure.ExitCode is ExitCode.NotFound or ExitCode.Unavailable)
        {
            // The VM has just moved, or its node has failed. The other VMs are still listed.
            return null;
        }
    }

    /// <summary>Checks a jump host, because Ansible splits the arguments of ssh as a shell does.</summary>
    private static string JumpOf(string text)
    {
        string host = (text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? text[Scheme.Length..] : text).TrimEnd('/');
        return host is [not '-', ..] && host.All(c => char.IsAsciiLetterOrDigit(c) || "@.:,[]-_".Contains(c, StringComparison.Ordinal))
            ? host
            : throw CommandFailure.Invalid($"'{text}' is not a jump host", Remedy.Run("kctl inventory --help"));
    }
}
