using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Attachments;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>NICs of containers end by themselves, and their addresses become available for others.</summary>
public sealed class ShortLivedNicsTests
{
    private static readonly AttachmentRecord Container = AttachmentTableTests.Record(7) with
    {
        Address = IPAddress.Parse("10.88.0.2"),
        Netns = "/run/netns/cni-1",
        Rest = TimeSpan.FromMinutes(1),
    };

    private readonly HashSet<string> _there = ["/run/netns/cni-1"];

    [Fact]
    public void A_detached_NIC_rests_before_its_address_is_released()
    {
        ShortLivedNics nics = Watch();
        AttachmentRecord detached = Container with { Releasing = true };
        Assert.Empty(Plan(detached));
        Assert.Empty(nics.Due(Set(detached), Seconds(100)));
        Assert.Empty(nics.Due(Set(detached), Seconds(159)));
        AttachmentRecord rested = Assert.Single(nics.Due(Set(detached), Seconds(160)));
        Assert.True(rested.HasRested);
        Assert.IsType<NicStep.Release>(Assert.Single(Plan(rested)));
    }

    [Fact]
    public void A_NIC_that_was_attached_again_begins_a_new_rest_when_it_is_detached()
    {
        ShortLivedNics nics = Watch();
        AttachmentRecord detached = Container with { Releasing = true };
        Assert.Empty(nics.Due(Set(detached), Seconds(0)));
        Assert.Empty(nics.Due(Set(Container), Seconds(50)));
        Assert.Empty(nics.Due(Set(detached), Seconds(70)));
        Assert.Empty(nics.Due(Set(detached), Seconds(129)));
        Assert.Single(nics.Due(Set(detached), Seconds(130)));
    }

    [Fact]
    public void A_NIC_whose_namespace_is_missing_twice_is_detached()
    {
        ShortLivedNics nics = Watch();
        Assert.Empty(nics.Due(Set(Container), Seconds(0)));
        _there.Clear();
        Assert.Empty(nics.Due(Set(Container), Seconds(9)));
        Assert.Empty(nics.Due(Set(Container), Seconds(10)));
        Assert.True(Assert.Single(nics.Due(Set(Container), Seconds(20))).Releasing);
    }

    [Fact]
    public void Guests_that_are_not_short_lived_keep_their_NIC_without_a_namespace()
    {
        ShortLivedNics nics = Watch();
        _there.Clear();
        AttachmentRecord other = Container with { Rest = null };
        Assert.All([0, 10, 20, 600], second => Assert.Empty(nics.Due(Set(other), Seconds(second))));
    }

    [Fact]
    public void A_reserved_address_is_reserved_again_without_a_rest()
    {
        AttachmentRecord detached = Container with { Releasing = true, Keep = true };
        Assert.IsType<NicStep.Release>(Assert.Single(Plan(detached)));
        Assert.Empty(Watch().Due(Set(detached), Seconds(1000)));
    }

    private ShortLivedNics Watch() => new(nic => _there.Contains(nic.Netns ?? nic.Device));

    private static IEnumerable<NicStep> Plan(AttachmentRecord nic) => NicRules.Plan(default, CatalogViewBuilder.Build([]), Set(nic), new NicObservations());

    private static TimeSpan Seconds(int seconds) => TimeSpan.FromSeconds(seconds);

    private static AttachmentSet Set(AttachmentRecord nic) => new(ImmutableSortedDictionary<Daemon.Catalog.Facts.AttachmentId, AttachmentRecord>.Empty.Add(nic.Id, nic));
}
