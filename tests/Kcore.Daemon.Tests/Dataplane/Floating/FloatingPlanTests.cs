using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Tests.Attachments;
using static Kcore.Daemon.Tests.Catalog.TestFacts;
using static Kcore.Daemon.Tests.Dataplane.Floating.FloatingCatalog;

namespace Kcore.Daemon.Tests.Dataplane.Floating;

/// <summary>What floating addresses change in the model kernel of node A.</summary>
public sealed class FloatingPlanTests
{
    private static readonly Underlay _underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("192.0.2.10"), "eth0", "a test"), 1500);

    private static readonly AttachmentSet _nics = new(((byte[])[1, 3])
        .Select(n => AttachmentTableTests.Record(n, $"lb-{n}", $"10.88.0.{10 + n}") with { Mac = Mac(n), Device = $"tap-{n}", AllowSpoofing = true })
        .ToImmutableSortedDictionary(r => r.Id, r => r));

    private readonly FloatingCatalog _catalog = new();
    private readonly IntentBuilder _builder = new();
    private readonly ModelKernel _kernel = new();
    private DesiredState? _desired;

    [Fact]
    public void The_route_follows_the_holder_and_no_entry_of_the_bridge_pins_the_address()
    {
        _catalog.Put(B, ClaimOf(2));
        Converge();
        Assert.Equal(["198.19.192.11 vxlan16000"], Routes());
        Assert.DoesNotContain(_desired!.Parts.SelectMany(p => p.Neighbours), n => n.Value.Address.ToString() == Vip);

        _catalog.Withdraw(B, Guest(2));
        _catalog.Put(C, Guest(2));
        Converge();
        Assert.Equal(["198.19.192.12 vxlan16000"], Routes());

        // A route away from the holder's own node is removed even by a daemon that has just started.
        _catalog.Put(A, ClaimOf(1, counter: 2));
        Converge(heldBack: "the daemon has just started");
        Assert.Empty(Routes());
    }

    [Fact]
    public void A_failover_is_not_taken_for_a_change_of_NICs()
    {
        Converge();
        DesiredState before = _desired!;
        _catalog.Put(B, ClaimOf(2));
        Converge();

        Assert.Null(PartialChange.Between(before, _desired!));
    }

    [Fact]
    public void On_an_encrypted_network_the_route_leads_only_through_the_mesh()
    {
        _catalog.SetSpec(Spec with { Encryption = Encryption.Wireguard });
        _catalog.Put(A, _catalog.Now.View.Nodes[A] with { Wireguard = new WireguardEndpoint(MeshKey.Make().Public, MeshIntent.Port) });
        _catalog.Put(B, _catalog.Now.View.Nodes[B] with { Wireguard = new WireguardEndpoint(MeshKey.Make().Public, MeshIntent.Port) });
        _catalog.Put(B, ClaimOf(2));
        Converge();

        Assert.Equal(["198.19.192.11 vxlan16001"], Routes());
    }

    [Fact]
    public void An_isolated_network_gets_no_route()
    {
        _catalog.SetSpec(Spec with { Isolated = true });
        _catalog.Put(A, Created(A, "other", 2, uid: 2, ClearOverlay("10.89.0.1")));
        _catalog.Put(B, ClaimOf(2));
        Converge();

        Assert.NotEmpty(_kernel.State.Routes);
        Assert.Empty(Routes());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_forwarded_port_follows_the_holder_and_opens_no_port_to_others(bool isNat)
    {
        _catalog.SetSpec(Overlay() with { Type = isNat ? NetworkType.Nat : NetworkType.Vxlan, Ports = Ports($"8443:{Vip}:443") });
        SetGroup("lb", "lb-*");
        Converge();
        Assert.Empty(Elements(NftSkeleton.Published));

        foreach (byte holder in (byte[])[1, 3])
        {
            _catalog.Put(A, ClaimOf(holder, counter: holder));
            Converge();
            Assert.Equal([$"192.0.2.10 . tcp . 8443 : {Vip} . 443"], Elements(NftSkeleton.Published));
            Assert.Equal([$"{Vip} . tcp . 443"], Elements(PortGuard.Guarded4));
            Assert.Empty(Elements(GroupFilter.Admitted));
        }
    }

    [Fact]
    public void A_floating_address_is_in_the_groups_of_its_holder_only()
    {
        SetGroup("local", "lb-1", "remote:22");
        SetGroup("remote", "lb-2", "192.0.2.0/24:80");
        _catalog.Put(B, ClaimOf(2));
        Converge();
        Assert.Contains($"{Vip} : 1", Elements(GroupFilter.Sources4));
        Assert.Contains($"{Vip} . tcp . 80 . 192.0.2.0/24", Elements(GroupFilter.Relayed4));

        _catalog.Put(A, ClaimOf(3, counter: 2));
        Converge();
        Assert.DoesNotContain(Elements(GroupFilter.Sources4).Concat(Elements(GroupFilter.Relayed4)), e => e.Contains(Vip, StringComparison.Ordinal));
    }

    private void SetGroup(string name, string member, params ImmutableArray<string> allow) => _catalog.Put(A, new SettingFact(
        Group.SettingOf(name), Group.Of(new CreateGroupRequest { Name = name, Members = [member], Allow = allow }).Text, new ClaimStamp(5, A, 0)));

    private string[] Routes() => [.. _kernel.State.Routes.Where(r => r.Destination.BaseAddress.ToString() == Vip).Select(r => $"{r.Via} {r.Device}")];

    private string[] Elements(string set) => [.. _kernel.State.Nft!.Elements.GetValueOrDefault(set) ?? []];

    private void Converge(string? heldBack = null)
    {
        DataplaneIntent intent = _builder.Next(
            new LocalNode(A, "node-a", false, "0.1.0"), _underlay, null, _catalog.Now, _nics, heldBack, _ => null, HostObservations.None);
        _desired = DesiredStateBuilder.From(intent, _desired);
        foreach (DataplaneStep step in Planner.Plan(_desired, _kernel.Observe(_desired)).Steps)
        {
            _kernel.Apply(step);
        }
    }
}
