using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>What happens to a device that another program adds to the bridge of an overlay.</summary>
public sealed class AdoptionRulesTests
{
    private static readonly GuestPort Tap = new("kbr-prod", "vnet0", "12@boot", IsTap: true, new PhysicalAddress([0xfe, 0x54, 0, 0, 0, 1]), []);
    private static readonly GuestPort Veth = Tap with { Device = "vethab", IsTap = false, Mac = Mac(99) };
    private static readonly AttachmentRecord Adopted = AttachmentTableTests.Record(7) with
    {
        Network = new NetworkUid(5),
        NetworkName = "prod",
        Name = "web",
        Mac = Mac(1),
        Device = "vnet0",
        Port = "12@boot",
        Address = IPAddress.Parse("10.88.0.2"),
    };

    [Fact]
    public void A_TAP_becomes_a_NIC_with_the_MAC_of_its_guest()
    {
        var adopt = Assert.IsType<AdoptionStep.Adopt>(Single([Tap]));
        Assert.Equal((Mac(1), null, null), (adopt.Mac, adopt.Name, adopt.Address));
    }

    [Fact]
    public void The_MAC_behind_a_veth_is_known_with_its_first_frame()
    {
        Assert.Null(Single([Veth]));
        var adopt = Assert.IsType<AdoptionStep.Adopt>(Single([Veth with { Heard = [new GuestPort.Guest(Mac(1), IPAddress.Parse("10.88.0.40"))] }]));
        Assert.Equal((Mac(1), IPAddress.Parse("10.88.0.40")), (adopt.Mac, adopt.Address));
        Assert.Null(Assert.IsType<AdoptionStep.Adopt>(Single([Veth with { Heard = [new GuestPort.Guest(Mac(1), IPAddress.Parse("192.0.2.1"))] }])).Address);
    }

    [Fact]
    public void Several_senders_need_a_reservation()
    {
        GuestPort router = Veth with { Heard = [new GuestPort.Guest(Mac(1), null), new GuestPort.Guest(Mac(2), null)] };
        Assert.Contains("2 MACs", Assert.IsType<AdoptionStep.Report>(Single([router])).Text, StringComparison.Ordinal);
        Assert.Equal("web-01", Assert.IsType<AdoptionStep.Adopt>(Single([router], more: Lease(8, 5, "10.88.0.9", default))).Name);
    }

    [Theory]
    [InlineData("Off", false)]
    [InlineData("Off", true)]
    [InlineData("Reserved", false)]
    public void A_network_can_leave_devices_alone(string adoption, bool isReserved)
    {
        AdoptionStep? step = Single([Tap], adoption: Enum.Parse<Adoption>(adoption), more: isReserved ? [Lease(8, 5, "10.88.0.9", default)] : []);
        Assert.Contains("vnet0 on kbr-prod is not a NIC", Assert.IsType<AdoptionStep.Report>(step).Text, StringComparison.Ordinal);
        Assert.IsType<AdoptionStep.Adopt>(Single([Tap], adoption: Adoption.Reserved, more: Lease(8, 5, "10.88.0.9", default)));
    }

    [Fact]
    public void A_guest_that_starts_again_keeps_its_NIC()
    {
        GuestPort again = Tap with { Device = "vnet3", Identity = "20@boot" };
        Assert.Null(Single([], [Adopted], isOff: true));
        Assert.Equal(again, Assert.IsType<AdoptionStep.Reconnect>(Single([again], [Adopted], isOff: true)).Port);
        Assert.Contains("NIC web", Assert.IsType<AdoptionStep.Report>(Single([again], [Adopted])).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_guest_that_appears_on_another_node_takes_its_NIC_along_when_the_old_device_is_gone()
    {
        CatalogEntry there = Nic(B, NicFact(9, 5, "web", 1));
        Assert.Null(Single([], [Adopted], more: there));
        Assert.IsType<AdoptionStep.GiveUp>(Single([], [Adopted], isOff: true, more: there));

        // The other node uses the same name, and repeats its refused request as soon as the address is reserved.
        CatalogEntry held = Lease(1, 5, "10.88.0.2", B), free = Lease(1, 5, "10.88.0.2", default);
        Assert.Equal("web", Assert.IsType<AdoptionStep.Adopt>(Single([Tap], more: [Nic(B, NicFact(1, 5, "web", 1, "10.88.0.2", 5)), held])).Name);
        AttachmentRecord refused = Adopted with { Address = null };
        Assert.Null(Single([Tap], [refused], refusal: ErrorCode.AlreadyExists, more: held));
        Assert.IsType<AdoptionStep.AskAgain>(Single([Tap], [refused], refusal: ErrorCode.AlreadyExists, more: free));
        Assert.Null(Single([Tap], [refused], refusal: ErrorCode.ResourceExhausted, more: free));
    }

    [Theory]
    [InlineData("/usr/bin/qemu-system-x86_64\0-name\0guest=web-01,debug-threads=on\0-device\0{\"mac\":\"52:54:00:00:00:01\"}\0", "web-01")]
    [InlineData("qemu\0-name\0web\0-device\0virtio-net,mac=52:54:00:00:00:01\0", "web")]
    [InlineData("qemu\0-name\0guest=a b\0-device\0virtio-net,mac=52:54:00:00:00:01\0", null)]
    [InlineData("qemu\0-name\0web\0-device\0virtio-net,mac=52:54:00:00:00:02\0", null)]
    [InlineData("grep\052:54:00:00:00:01\0", null)]
    [InlineData("qemu\052:54:00:00:00:01\0-name", null)]
    public void A_virtual_machine_gives_the_NIC_its_name(string commandLine, string? name) => Assert.Equal(name, HypervisorNames.NameIn(commandLine, Mac(1)));

    private static AdoptionStep? Single(
        ImmutableArray<GuestPort> ports, AttachmentRecord[]? nics = null, bool isOff = false, ErrorCode? refusal = null, Adoption adoption = Adoption.Any, params ImmutableArray<CatalogEntry> more)
    {
        CatalogEntry network = Claim(Created(A, "prod", 1, 5, Overlay() with { Adoption = adoption }));
        var set = new AttachmentSet((nics ?? []).ToImmutableSortedDictionary(n => n.Id, n => n));
        return AdoptionRules.Plan(ports, set, Snapshot([network, .. more]).View, A, _ => isOff, _ => refusal is { } code ? new LeaseRefusal(code, "no") : null).SingleOrDefault();
    }
}
