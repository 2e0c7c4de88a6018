using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>The option <c>--vlans</c>, and <c>kctl set nic</c>. The daemon validates the lists.</summary>
internal static class TrunkCommands
{
    private const string Name = "--vlans";

    /// <param name="more">The end of the description.</param>
    public static Option<string[]> Vlans(string more = "") =>
        new(Name) { Description = $"VLANs whose tagged frames the guest may send and receive, such as 10,20-29 (a trunk){more}", HelpName = "VLANS" };

    /// <summary>Returns the list of all occurrences of the option, or null.</summary>
    public static string? Read(ParseResult parsed, Option<string[]> option) => Joined(parsed.GetValue(option) ?? []);

    /// <summary>Returns the list for each NIC of a new VM. With several networks, each value names its own. A guess could open the wrong LAN.</summary>
    /// <exception cref="Client.ProblemException">A value belongs to none of the networks.</exception>
    public static ImmutableArray<string?> ByNetwork(ParseResult parsed, Option<string[]> option, string[] networks)
    {
        ILookup<string, string> lists = (parsed.GetValue(option) ?? []).Select(value => value.Split('=', 2, StringSplitOptions.TrimEntries)).ToLookup(
            parts => (parts, networks) switch
            {
                (_, []) => throw CommandFailure.Invalid($"{Name} needs --network: a bridge network on all nodes", Remedy.ListNetworks),
                ([_], [var only]) => only,
                ([var named, _], _) when networks.Contains(named, StringComparer.Ordinal) => named,
                _ => throw CommandFailure.Invalid(
                    $"{Name} must name one of the networks of the VM", Remedy.Declare("kctl create vm --help"),
                    $"for example: {Name} {networks[^1]}={parts[^1]}"),
            },
            parts => parts[^1],
            StringComparer.Ordinal);
        return [.. networks.Select(network => Joined([.. lists[network]]))];
    }

    public static Command BuildSet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the NIC (network interface of a guest)");
        var network = new Option<string?>("--network") { Description = "its network, if several have a NIC of this name", HelpName = "NETWORK" };
        Option<string[]> vlans = Vlans(", at once. none removes all");
        var ip = new Option<string?>("--ip") { Description = "address of the NIC of a VM, from its next start", HelpName = "IPV4" };
        Option<string?> owner = NicCommands.TapOwner("from the time when it is unused");
        var command = new CommandWithExamples(
            "nic",
            "Change the address of a VM's NIC, or the VLANs or the owner of a NIC without a VM. kctl set vm changes the VLANs of a VM.",
            "kctl set nic db-01 --network private --ip 10.250.0.21",
            "kctl set nic router --vlans 10,20-29",
            "kctl set nic router --network lan --vlans none") { name, network, ip, vlans, owner };
        return command.Does(open, (parsed, session) =>
        {
            string nic = parsed.Required(name);
            var request = new SetNicRequest { Vlans = Read(parsed, vlans), TapOwner = parsed.GetValue(owner) };
            if (parsed.GetValue(ip) is not null && request.TapOwner is not null)
            {
                throw CommandFailure.Invalid(
                    "--ip and --owner exclude each other, because only the NIC of a VM takes --ip", Remedy.Run("kctl set nic --help"));
            }

            if (parsed.GetValue(ip) is { } address)
            {
                NicInfo found = NicCommands.Find(session, nic, parsed.GetValue(network)).Value;
                SetOfVm(session, found, new SetVmRequest { Ip = address, Vlans = request.Vlans, Network = found.Mac });
                return;
            }

            if (request == new SetNicRequest())
            {
                throw CommandFailure.Invalid(
                    $"nothing to change was given: {ip.Name}, {Name}, {owner.Name}", Remedy.Run("kctl set nic --help"));
            }

            string on = parsed.GetValue(network) ?? NicCommands.Find(session, nic, null).Value.Network;
            session.Print(session.Client.SetNic(on, nic, request), NicText.WriteDetail, n => n.Name);
        });
    }

    private static void SetOfVm(Session session, NicInfo nic, SetVmRequest request)
    {
        string vm = GuestPattern.OwnerOf(nic.Name).ToString();
        if (!session.Client.ListVms().Value.Any(other => other.Name == vm))
        {
            throw CommandFailure.Invalid(
                $"the address of NIC '{nic.Name}' cannot change, because it belongs to no VM",
                Remedy.ShowNic(nic.Name, nic.Network), "kctl detach nic and kctl attach nic --ip give its guest another one");
        }

        VmReceipts.Print(session, session.Client.SetVm(vm, request));
    }

    private static string? Joined(string[] values) => values.Length == 0 ? null : string.Join(',', values);
}
