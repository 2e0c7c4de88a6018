using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;

namespace Kcore.Ctl.Tests;

public sealed class CloneLinksTests
{
    private static readonly HashSet<string> Lans = ["lan"];
    private static readonly VmNicRequest Lan = new() { Network = "lan" };
    private static readonly CreateVmRequest Cloud = new() { Name = "db", Nics = [Lan] }, Installed = Cloud with { Os = "windows" };

    [Fact]
    public void Only_a_guest_that_may_have_a_static_address_collides_and_only_where_it_could_use_it()
    {
        VmNicRequest router = Lan with { AllowSpoofing = true };
        CreateVmRequest withIp = Cloud with { Nics = [Lan with { Ip = "192.0.2.30" }] };

        Assert.True(MayCollide(Installed, Lan, isLan: true));
        Assert.True(MayCollide(withIp, Lan, isLan: true));
        Assert.True(MayCollide(Cloud with { Nics = [Lan with { Vlans = "10" }] }, Lan, isLan: true));
        Assert.True(MayCollide(Cloud with { Nics = [router] }, router, isLan: false));
        Assert.True(CloneLinks.MayCollide(new(Cloud, WithoutDhcp: ["lan"]), Lan, isLan: true));
        Assert.False(CloneLinks.MayCollide(new(Cloud, WithoutDhcp: ["lab"]), Lan, isLan: true));
        Assert.False(MayCollide(Cloud, Lan, isLan: true));
        Assert.False(MayCollide(withIp, Lan with { Ip = "192.0.2.31" }, isLan: true));
        Assert.False(MayCollide(Installed, Lan, isLan: false));
        Assert.False(MayCollide(Installed, Lan with { Network = "lab" }, isLan: true));
    }

    [Fact]
    public void A_chosen_link_stays_and_the_command_selects_one_of_several_NICs()
    {
        CreateVmRequest clone = Installed with { Name = "new", Nics = [Lan with { Link = "up" }, new() { Network = "private" }, Lan] };

        (CreateVmRequest request, string[] warnings) = CloneLinks.ForNew(new(Installed, []), clone, Lans, _ => { });

        Assert.Equal(["up", null, "down"], request.Nics!.Value.Select(nic => nic.Link));
        Assert.EndsWith("kctl set vm new --link up --network lan.2", Assert.Single(warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(ErrorCode.FailedPrecondition)]
    [InlineData(ErrorCode.InvalidArgument)]
    public void A_clone_that_cannot_be_disconnected_stays_off(ErrorCode code)
    {
        (CreateVmRequest request, string[] warnings) = CloneLinks.ForNew(
            new(Installed, []), Installed with { Name = "new" }, Lans,
            _ => throw new ProblemException(new Problem(code, "no links", [], null)));

        Assert.Equal(("stopped", Lan), (request.DesiredState, request.Nics!.Value[0]));
        Assert.EndsWith("kctl start vm new", Assert.Single(warnings), StringComparison.Ordinal);
    }

    private static bool MayCollide(CreateVmRequest original, VmNicRequest nic, bool isLan) =>
        CloneLinks.MayCollide(new(original, WithoutDhcp: []), nic, isLan);
}
