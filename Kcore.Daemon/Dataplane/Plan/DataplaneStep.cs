using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// One change of the kernel's configuration. Every step contains the reason for it. Steps that change an existing device contain the interface index it had
/// when it was read. So a foreign device that has taken the name since is not affected.
/// </summary>
/// <param name="Device">The name of the affected device or object.</param>
internal abstract record DataplaneStep(string Device, Origin Origin)
{
    /// <summary>True if the step interrupts the traffic of running guests.</summary>
    public virtual bool Disruptive => false;

    public sealed record WriteSysctl(Sysctl Sysctl, string? OldValue, Origin Origin) : DataplaneStep(Sysctl.Device ?? "-", Origin);

    /// <summary>Restores the value that a host-wide setting had before Kcore changed it.</summary>
    public sealed record RestoreSysctl(string Path, string Value, Origin Origin) : DataplaneStep("-", Origin);

    /// <param name="Tables">The wanted tables. Null removes the tables of Kcore.</param>
    public sealed record ReplaceNft(NftTables? Tables, NftTables? Observed, Origin Origin) : DataplaneStep(NftSkeleton.TableName, Origin);

    /// <summary>Deletes the tracked flows that changes of published UDP ports have made stale.</summary>
    public sealed record ForgetFlows(ImmutableArray<UdpForward> Changes, Origin Origin) : DataplaneStep("-", Origin);

    /// <param name="Guest">For a veth pair: the other end, which the same netlink message creates in the guest's namespace.</param>
    public sealed record CreateLink(Link Link, GuestInterface? Guest, Origin Origin) : DataplaneStep(Link.Name, Origin);

    /// <param name="From">The present attributes. Null if an unmarked device that Kcore left behind is adopted.</param>
    public sealed record ChangeLink(Link? From, Link To, int Index, Origin Origin) : DataplaneStep(To.Name, Origin);

    /// <param name="Replaces">True if the device is created again afterwards.</param>
    public sealed record DeleteLink(Link Link, int Index, bool Replaces, Origin Origin) : DataplaneStep(Link.Name, Origin)
    {
        public override bool Disruptive => Replaces;
    }

    /// <summary>Makes a device of the host a port of a bridge of Kcore, and sets it up.</summary>
    /// <param name="WasUp">True if the device was up before Kcore used it. Stored until the device is released.</param>
    public sealed record Enslave(UplinkPort Port, int Index, bool WasUp, Origin Origin) : DataplaneStep(Port.Device, Origin);

    /// <summary>Sets a device of the host up, because a VLAN device on it cannot be up otherwise. It is released like an uplink.</summary>
    public sealed record RaiseCard(string Name, int Index, Origin Origin) : DataplaneStep(Name, Origin);

    /// <summary>Releases a device of the host and restores its previous state.</summary>
    /// <param name="Index">Null if the device no longer exists. Then only its record is removed.</param>
    /// <param name="Port">True if the device is still a port of a bridge of Kcore.</param>
    /// <param name="Lower">True if the device was down before and must be set down again.</param>
    public sealed record ReleaseUplink(string Name, int? Index, bool Port, bool Lower, Origin Origin) : DataplaneStep(Name, Origin)
    {
        /// <summary>True if the device still carries a VLAN of Kcore. It then only leaves the bridge, and its record stays.</summary>
        public bool CarriesVlan { get; init; }
    }

    /// <param name="Old">The present entry, if this one replaces it.</param>
    public sealed record SetEntry(KernelEntry Entry, KernelEntry? Old, Origin Origin) : DataplaneStep(Entry.Device, Origin);

    public sealed record RemoveEntry(KernelEntry Entry, Origin Origin) : DataplaneStep(Entry.Device, Origin);

    public sealed record ConfigureGuest(GuestInterface Guest, GuestFaults Faults, Origin Origin) : DataplaneStep(Guest.HostDevice, Origin);
}

/// <summary>The properties of a guest interface that differ from the wanted state.</summary>
[Flags]
internal enum GuestFaults
{
    None = 0,
    Mac = 1,
    Mtu = 2,
    Down = 4,
    LoopbackDown = 8,
    Address = 16,

    /// <summary>An address that Kcore assigned earlier is still present.</summary>
    StaleAddress = 32,
    DefaultRoute = 64,
}
