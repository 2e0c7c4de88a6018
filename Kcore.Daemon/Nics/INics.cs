using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Nics;

/// <summary>The NICs of this node, as far as VMs and their moves need them.</summary>
internal interface INics
{
    /// <summary>Attaches a NIC. Its port never exists without the limits of the groups. Idempotent.</summary>
    Task<NicInfo> AttachAsync(AttachNicRequest body, ValueList<string> inheritedGroups, CancellationToken token);

    /// <inheritdoc cref="NicService.DetachAsync"/>
    Task<ChangeReceipt> DetachAsync(string networkName, string nicName, bool keep, CancellationToken token);

    /// <inheritdoc cref="NicService.Own(string)"/>
    ImmutableArray<NicInfo> Own(string name);

    /// <inheritdoc cref="NicService.Describe(HostedNic, CatalogSnapshot)"/>
    NicInfo Describe(HostedNic nic, CatalogSnapshot now);

    /// <inheritdoc cref="NicService.QueuesOf"/>
    int QueuesOf(string device);

    /// <inheritdoc cref="NicService.SetQueuesAsync"/>
    Task SetQueuesAsync(string device, int queues, CancellationToken token);

    /// <inheritdoc cref="NicService.SetSpoofing"/>
    void SetSpoofing(string network, string name, bool isAllowed);

    /// <inheritdoc cref="NicService.SetVlans"/>
    void SetVlans(string network, string name, VlanList vlans);

    /// <inheritdoc cref="NicService.SetInheritedGroups"/>
    void SetInheritedGroups(string network, string name, ValueList<string> groups);

    /// <inheritdoc cref="NicService.OpenedAsync"/>
    Task<bool> OpenedAsync(string name, TimeSpan limit, CancellationToken token);

    /// <inheritdoc cref="NicService.NoteStart"/>
    void NoteStart(string name);
}
