using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Decides which devices of the new node replace those of the old host. Pure.</summary>
internal sealed class DeviceMapping
{
    private readonly string _vm;
    private readonly IReadOnlyList<DeviceInfo>? _present;
    private readonly List<DeviceInfo> _mapped = [];

    /// <param name="vm">The name of the new VM.</param>
    /// <param name="chosen">As <see cref="ImportChoices.Devices"/>.</param>
    /// <param name="present">The devices of the node. Null if the import may map none.</param>
    /// <exception cref="ProblemException">The VM cannot get a device that the user has chosen.</exception>
    public DeviceMapping(string vm, IEnumerable<ForeignDevice> devices, ImmutableDictionary<string, string> chosen, IReadOnlyList<DeviceInfo>? present)
    {
        (_vm, _present) = (ShellWord.Of(vm), present);
        List<ForeignDevice> missing = [];

        // The choices of the user come first, so that no other entry takes their devices.
        foreach (ForeignDevice device in devices.OrderBy(d => !chosen.ContainsKey(d.Key)))
        {
            string? choice = chosen.GetValueOrDefault(device.Key);
            if (choice == ImportChoices.None)
            {
                Lost.Add($"{device.Title}: --device leaves it out");
            }
            else if (choice is not null)
            {
                MapChosen(device, choice);
            }
            else if (TryMap(device) is { } obstacle)
            {
                Lost.Add($"{device.Title}: {obstacle}{(device.Kind == DeviceInfo.Disk ? "; it is not copied either" : "")}");
                missing.Add(device);
            }
        }

        if (missing.Count > 0)
        {
            Advice.Add(new ImportAdvice(
                $"The VM lacks {string.Join(", ", missing.Select(d => d.Title))}. Find these devices on its node, and attach each one by its id:",
                ["kctl get devices", .. missing.Select(AttachCommand).Distinct(StringComparer.Ordinal)]));
        }
    }

    /// <summary>Null if there is none. A VM gets a whole IOMMU group, so one request stands for all of its functions.</summary>
    public ImmutableArray<VmDeviceRequest>? Requests =>
        _mapped.Count == 0 ? null : _mapped.Select(device => new VmDeviceRequest(device.Id)).ToImmutableArray();

    public List<string> Kept { get; } = [];

    public List<string> Lost { get; } = [];

    public List<ImportAdvice> Advice { get; } = [];

    private static bool Selects(string name, DeviceInfo device) =>
        device.IsNamed(name) || device.Id.StartsWith($"pci-{name}.", StringComparison.OrdinalIgnoreCase);

    /// <summary>An old PCI address is no advice, because the new host may have a controller with other data there.</summary>
    private string AttachCommand(ForeignDevice device) =>
        $"kctl attach device {_vm} {(device is { Kind: not DeviceInfo.Pci, Names: [var name] } ? ShellWord.Of(name) : "ID")}";

    private void MapChosen(ForeignDevice device, string id)
    {
        DeviceInfo[] found = [.. (_present ?? []).Where(d => d.IsNamed(id))];
        string? obstacle = _present is null ? "the node does not list its devices" : ObstacleOf(found, isSingle: true);
        Map(
            device,
            obstacle is null
                ? found
                : throw ProblemException.Invalid($"{device.Key} cannot be '{id}': {obstacle}", Remedy.Run("kctl get devices")));
    }

    /// <returns>The reason why the device is not mapped, or null.</returns>
    private string? TryMap(ForeignDevice device)
    {
        if (_present is null || device.Names.IsEmpty)
        {
            return _present is null ? "this import maps no devices" : "this does not identify a device on another host";
        }

        bool isPci = device.Kind == DeviceInfo.Pci;
        DeviceInfo[][] byName = [.. device.Names.Select(name => _present.Where(d => d.Kind == device.Kind && Selects(name, d)).ToArray())];
        DeviceInfo[] found = [.. byName.SelectMany(matches => matches)];
        string? obstacle = byName.Select(matches => ObstacleOf(matches, isSingle: !isPci)).FirstOrDefault(text => text is not null)
            ?? (isPci && Array.Find(found, d => d.HasData == true) is { } risky ? $"{risky.Name} at this address may give access to other disks" : null);
        if (obstacle is not null)
        {
            return obstacle;
        }

        if (isPci && !found.All(IsMapped))
        {
            Advice.Add(new ImportAdvice(
                $"At the address of {device.Title}, the node has {string.Join(" and ", found.Select(d => d.Name))}. If that is another card, detach it:",
                [$"kctl detach device {_vm} {ShellWord.Of(found.First(d => !IsMapped(d)).Id)}"]));
        }

        Map(device, found);
        return null;
    }

    private string? ObstacleOf(DeviceInfo[] found, bool isSingle) => found switch
    {
        [] => "the node has no such device",
        [_, _, ..] when isSingle => $"the node has {found.Length} such devices",
        [{ Kind: not DeviceInfo.Pci } only] when IsMapped(only) => $"{only.Id} already replaces another device",
        _ when Array.Find(found, d => d.State != DeviceInfo.Free) is { } busy =>
            busy.Vm is null ? $"{busy.Id} is not free: {busy.Reason ?? busy.State}" : $"{busy.Id} belongs to VM '{busy.Vm}'",
        _ => null,
    };

    private bool IsMapped(DeviceInfo device) => _mapped.Exists(d => d.Id == device.Id || (d.Group ?? []).Contains(device.Id, StringComparer.Ordinal));

    private void Map(ForeignDevice device, DeviceInfo[] found)
    {
        foreach (DeviceInfo one in found)
        {
            if (!IsMapped(one))
            {
                _mapped.Add(one);
            }
        }

        Kept.Add($"{device.Title}: as {string.Join(" and ", found.Select(d => $"{d.Id}, {d.Name}"))}");
        if (found is [{ Kind: DeviceInfo.Disk }])
        {
            Advice.Add(new ImportAdvice(
                $"{device.Key} is not copied. The guest writes to {found[0].Id}, which it finds after its other disks, "
                + "as a virtio disk with the serial number of the drive.",
                []));
        }
    }
}
