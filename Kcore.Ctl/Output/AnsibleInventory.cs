using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>A VM, and how ssh reaches it.</summary>
/// <param name="User">Null lets Ansible choose.</param>
/// <param name="Jumps">The jump hosts, the nearest one first.</param>
internal sealed record InventoryVm(VmSummary Vm, string? User, ImmutableArray<string> Jumps);

/// <summary>Composes the JSON that Ansible expects from an inventory script. Pure.</summary>
internal static class AnsibleInventory
{
    public static JsonObject Of(ImmutableArray<InventoryVm> vms)
    {
        ILookup<string, InventoryVm> byName = vms.ToLookup(v => v.Vm.Name, StringComparer.Ordinal);
        ILookup<string?, InventoryVm> byAddress = vms.ToLookup(v => v.Vm.Address, StringComparer.Ordinal);
        ILookup<string, VmSummary> groups = vms.SelectMany(v => GroupsOf(v.Vm), (v, group) => (v.Vm, Group: group))
            .ToLookup(m => m.Group, m => m.Vm, StringComparer.Ordinal);

        // In a playbook, these names would mean something else.
        string NameOf(VmSummary vm) => byName[vm.Name].Skip(1).Any() || groups.Contains(vm.Name) || vm.Name is "all" or "ungrouped" or "localhost"
            ? $"{vm.Name}@{vm.Node}"
            : vm.Name;

        JsonObject inventory = [], variables = [];
        foreach (IGrouping<string, VmSummary> group in groups.OrderBy(g => g.Key, StringComparer.Ordinal))
        {
            inventory[group.Key] = new JsonObject { ["hosts"] = new JsonArray([.. group.Select(vm => JsonValue.Create(NameOf(vm)))]) };
        }

        foreach (InventoryVm entry in vms)
        {
            variables[NameOf(entry.Vm)] = VariablesOf(entry, sharesAddress: byAddress[entry.Vm.Address].Skip(1).Any());
        }

        inventory["_meta"] = new JsonObject { ["hostvars"] = variables };
        return inventory;
    }

    private static IEnumerable<string> GroupsOf(VmSummary vm)
    {
        ImmutableSortedDictionary<string, string> labels = vm.Labels ?? LabelText.None;
        string[] groups =
        [
            "kcore", $"node_{vm.Node}", $"state_{vm.State.ToLowerInvariant()}",
            .. (vm.Networks ?? []).Select(network => $"network_{network}"),
            .. labels.Keys.Select(key => $"label_{key}"),
            .. labels.Where(l => l.Value.Length > 0).Select(l => $"label_{l.Key}_{l.Value}"),
        ];
        return groups.Select(group => string.Concat(group.Select(c => char.IsAsciiLetterOrDigit(c) ? c : '_'))).Distinct(StringComparer.Ordinal);
    }

    private static JsonObject VariablesOf(InventoryVm entry, bool sharesAddress)
    {
        VmSummary vm = entry.Vm;
        var variables = new JsonObject
        {
            ["ansible_host"] = Literal(vm.Address ?? ""),
            ["kcore_node"] = Literal(vm.Node),
            ["kcore_state"] = Literal(vm.State),
            ["kcore_description"] = Literal(vm.Description ?? ""),
            ["kcore_networks"] = new JsonArray([.. (vm.Networks ?? []).Select(Literal)]),
            ["kcore_labels"] = new JsonObject((vm.Labels ?? LabelText.None).Select(l => KeyValuePair.Create<string, JsonNode?>(l.Key, Literal(l.Value)))),
        };
        if (entry.User is { } user)
        {
            variables["ansible_user"] = Literal(user);
        }

        List<string> options = entry.Jumps.IsEmpty ? [] : [$"-o ProxyJump={string.Join(',', entry.Jumps)}"];
        if (sharesAddress)
        {
            // Networks of type nat can have the same addresses. Ansible would reuse the connection to one VM for the other.
            options.Add($"-o HostKeyAlias={vm.Id}");
            variables["ansible_control_path"] = Literal($"%(directory)s/{vm.Id}-%%r");
        }

        if (options.Count > 0)
        {
            variables["ansible_ssh_common_args"] = Literal(string.Join(' ', options));
        }

        return variables;
    }

    /// <summary>Ansible evaluates Jinja in every variable that is not marked as unsafe. A description could otherwise run commands on its machine.</summary>
    private static JsonNode Literal(string text) =>
        text.AsSpan().ContainsAny('{', '#') ? new JsonObject { ["__ansible_unsafe"] = text } : JsonValue.Create(text);
}
