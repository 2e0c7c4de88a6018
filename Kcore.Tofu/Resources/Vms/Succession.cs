using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Schemas;
using static Kcore.Tofu.Resources.Vms.VmSchema;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>What the replacement of a VM keeps and loses, and how its successor is checked in advance. Pure.</summary>
/// <param name="present">The predecessor as its node describes it.</param>
/// <param name="config">The configuration of the successor. It can have unknown values.</param>
internal sealed class Succession(Value present, Value config)
{
    /// <summary>Stands for an image or a network that is not known yet. The dry run takes it as planned.</summary>
    public const string Placeholder = "known-after-apply";

    private const int LongestName = 63, LongestStem = 50;

    /// <summary>The data disks that the successor gets. An unknown entry may mean any of them.</summary>
    public IEnumerable<string> KeptDisks => DataDisks.Where(name =>
        config["disks"].IsUnknown || config["disks"].Items.Any(disk => disk["name"].IsUnknown || disk["name"].AsText == name));

    private string Name => config["name"].AsText ?? Former;

    private IEnumerable<string> LostGroups =>
        GroupList.Read(present["inherited_groups"].AsText).Except(GroupList.Read(config["inherited_groups"].AsText));

    private string Former => present["name"].AsText!;

    private IEnumerable<string> DataDisks => present["disks"].Items.Select(disk => disk["name"].AsText).OfType<string>();

    /// <summary>Returns a request with all that is known, except for the name, addresses and devices of the predecessor.</summary>
    /// <param name="taken">The names of the existing VMs.</param>
    public CreateVmRequest StandIn(IEnumerable<string> taken)
    {
        Value known = Vm.Build(field => field.Name switch
        {
            "name" => Name,
            "disks" => Value.ListOf(Entries("disks").Select(KnownDisk).Where(disk => disk.IsKnown)),
            "nics" when !config["nics"].IsNull => Value.ListOf(Entries("nics").Select(KnownNic)),
            "isos" => Value.ListOf(Entries("isos").Where(iso => iso.IsKnown)),
            "devices" => Value.ListOf(Device.Pair(config["devices"], present["devices"])
                .Where(pair => pair.Element.IsKnown && pair.Partner.IsNull).Select(pair => pair.Element)),

            // The daemon accepts some attributes only together with others.
            "os" when config["os"].IsUnknown || !config["isos"].IsKnown => config["os"].AsText ?? "linux",
            "after_timeout_seconds" when config["after"].IsUnknown => Value.Null,
            var name => config[name].IsKnown ? config[name] : Value.Null,
        });

        // A valid name must stay valid with a number, and one that is too long must stay too long.
        string stem = Name.Length is > LongestStem and <= LongestName ? Name[..LongestStem] : Name;
        string free = Enumerable.Range(0, int.MaxValue).Select(i => $"{stem}-{i}").Except(taken, StringComparer.OrdinalIgnoreCase).First();
        return VmRequests.ForCreation(Plan.Of(Vm, Value.Null, known).State) with { Name = free };
    }

    /// <exception cref="ProblemException">The successor could not attach a disk of the predecessor.</exception>
    public void CheckDisks()
    {
        // With create_before_destroy, a successor of another name would start before the disks are free.
        if (KeptDisks.Any() && config["name"].AsText != Former)
        {
            throw ProblemException.Invalid(
                $"VM '{Former}' passes its data disks only to a successor of the same name",
                null,
                "rename and replace it in two applies; for empty disks, give them other names");
        }

        foreach ((Value disk, Value before) in Disk.Pair(config["disks"], present["disks"]).Where(pair => !pair.Partner["name"].IsNull))
        {
            // The daemon rounds the size of a new disk up to whole sectors.
            const int SectorBytes = 4096;
            string? change = BytesOf(disk) + SectorBytes <= BytesOf(before) ? "shrink"
                : disk["storage_name"] is Value.Text { Content: not "" } && Disk["storage_name"].Changes(before, disk)
                    ? "change its storage"
                : null;
            if (change is not null)
            {
                throw ProblemException.Invalid(
                    $"disk '{disk["name"].AsText}' passes to the successor of VM '{Former}', and cannot {change}",
                    Remedy.ListDisksOf(Former),
                    "for an empty disk, give it another name");
            }
        }
    }

    /// <param name="snapshots">Those of the predecessor.</param>
    /// <param name="plannedNetworks">The networks that the same plan creates.</param>
    public IEnumerable<string> Warnings(IEnumerable<string> snapshots, IEnumerable<string> plannedNetworks)
    {
        IEnumerable<string> networks = config["nics"].Items.Where(nic => nic["network"].IsKnown).Select(NetworkOf);
        IEnumerable<string> addresses =
            from nic in present["nics"].Items
            from name in Nic.Identifiers
            where !nic[name].IsNull && config["nics"].Items.All(wanted => Nic[name].Changes(nic, wanted))
            select $"the address {nic[name].AsText}";
        (string Text, IEnumerable<string> Items)[] lists =
        [
            ("loses", ["the boot disk", .. snapshots.Select(name => $"the snapshot '{name}'"), .. addresses, "the UUID and any TPM"]),
            ("ends the limits of these firewall groups, unless inherited_groups names them", LostGroups),
            ("shuts the guest down, and attaches these disks to the new VM", KeptDisks),
            ("leaves these disks detached", DataDisks.Except(KeptDisks)),
            ("deletes it before these values are known and checked", Vm.Fields.Select(f => f.Name).Where(name => !config[name].IsKnown)),
            ("deletes it before the NICs on these new networks are checked", networks.Intersect(plannedNetworks)),
        ];
        return from list in lists
               where list.Items.Any()
               select $"the replacement of VM '{Former}' {list.Text}: {string.Join(", ", list.Items)}";
    }

    public static long? BytesOf(Value disk) => disk["size_bytes"].AsText is { } size ? ByteSize.Read(size, bareUnit: 1).Bytes : null;

    private static Value KnownDisk(Value disk, int index) =>
        index == 0 && !disk.IsKnown && !disk["image"].IsNull ? Value.Null.With("image", Placeholder) : disk;

    private Value[] Entries(string list) => config[list].IsUnknown ? [Value.Unknown] : [.. config[list].Items];

    private Value KnownNic(Value nic) => nic["network"].IsUnknown
        ? Value.Null.With("network", Placeholder)
        : Nic.Build(field => nic[field.Name].IsKnown && !IsInUse(field, nic) ? nic[field.Name] : Value.Null);

    private bool IsInUse(Field field, Value nic) => Nic.Identifiers.Contains(field.Name)
        && present["nics"].Items.Any(old => NetworkOf(old) == NetworkOf(nic) && !field.Changes(old, nic));
}
