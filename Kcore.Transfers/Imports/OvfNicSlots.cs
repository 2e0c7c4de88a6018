namespace Kcore.Transfers.Imports;

/// <summary>Gives the NICs of an appliance the PCI slots that lead to their old names in Linux, if there are such slots. Pure.</summary>
/// <remarks>
/// udev names a NIC after its hot-plug slot if it has one, and otherwise after its address (systemd.net-naming-scheme(7)). The root bus has such slots on
/// i440fx and none on q35. VirtualBox has none either. VMware has them, but usually with numbers above 31, which no PCI address gives.
/// </remarks>
internal sealed class OvfNicSlots(bool isQ35, bool isVirtualBox)
{
    private const int First = 3, Usual = 18, Last = 28;

    /// <summary>The slots of the eight adapters of VirtualBox (BusAssignmentManager.cpp in its sources).</summary>
    private static readonly int[] Adapters = [3, 8, 9, 10, 16, 17, 18, 19];

    private readonly HashSet<int> _taken = [];

    /// <param name="number">The index of an adapter of VirtualBox, or the slot number of VMware. Null if it is not known.</param>
    /// <returns>No address if all slots are taken. No names if the name stays, or if there is no address.</returns>
    public (string? Address, NicNames? Names) Place(int? number)
    {
        int? old = !isVirtualBox ? number : number < Adapters.Length ? Adapters[number.Value] : null;
        int slot = Enumerable.Range(Usual, Last - Usual + 1).Prepend(old ?? 0).FirstOrDefault(s => s is >= First and <= Last && !_taken.Contains(s));
        if (slot == 0)
        {
            return (null, null);
        }

        _taken.Add(slot);
        var names = new NicNames(old is null ? null : isVirtualBox ? $"enp0s{old}" : $"ens{old}", isQ35 ? $"enp0s{slot}" : $"ens{slot}");
        return ($"{slot:x2}.0", names.Old == names.New ? null : names);
    }
}
