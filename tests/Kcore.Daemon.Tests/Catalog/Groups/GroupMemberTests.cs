using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.TestKit;
using Kcore.Transfers.Manifests;

namespace Kcore.Daemon.Tests.Catalog.Groups;

/// <summary>Each member of <see cref="CreateGroupRequest"/> is a difference, and survives each conversion.</summary>
public sealed class GroupMemberTests
{
    private static readonly MemberExamples<CreateGroupRequest> Examples = RequestExamples.Group;

    [Fact]
    public void Every_member_has_an_example() => Assert.Empty(Examples.Missing);

    [Fact]
    public void A_change_of_any_member_is_a_difference() =>
        Assert.Empty(Examples.IgnoredBy((before, after) => Group.Of(before) == Group.Of(after)));

    [Fact]
    public void A_stored_group_has_every_member() => Assert.Empty(Examples.LostBy(request => Group.Parse(Group.Of(request).Text)!.Spec));

    [Fact]
    public void A_change_keeps_every_member_that_it_does_not_name() =>
        Assert.Empty(Examples.LostBy(request => Group.Of(request).With(new SetGroupRequest())));

    [Fact]
    public void Every_member_but_the_name_can_change() => Assert.Equal(
        ["name"], NamesOf(ApiJson.Default.CreateGroupRequest.Properties).Except(NamesOf(ApiJson.Default.SetGroupRequest.Properties)));

    [Fact]
    public void A_manifest_has_every_member() => Assert.Empty(Examples.LostBy(request =>
    {
        JsonObject manifest = ManifestList.Manifest("Group", new() { ["name"] = request.Name }, Examples.JsonOf(Group.Of(request).Spec));
        return ((Manifest.Group)ManifestFile.Parse("test", manifest.ToJsonString())[0]).Request;
    }));

    private static IEnumerable<string> NamesOf(IEnumerable<JsonPropertyInfo> members) =>
        members.Select(member => member.Name);
}
