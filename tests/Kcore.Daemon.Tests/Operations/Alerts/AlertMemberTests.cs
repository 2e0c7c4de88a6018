using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Operations.Alerts;
using Kcore.TestKit;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Alerts;

/// <summary>Each member of <see cref="CreateAlertRequest"/> is a difference, and is stored. Alerts have no manifest and no resource.</summary>
public sealed class AlertMemberTests
{
    private static readonly MemberExamples<CreateAlertRequest> Examples = RequestExamples.Alert;

    [Fact]
    public void Every_member_has_an_example() => Assert.Empty(Examples.Missing);

    [Fact]
    public void A_change_of_any_member_is_a_difference() =>
        Assert.Empty(Examples.IgnoredBy((before, after) => AlertRequest.Check(before) == AlertRequest.Check(after)));

    [Fact]
    public void A_stored_alert_has_every_member() => Assert.Empty(Examples.LostBy(request =>
    {
        string name = AlertSettings.NameOf(request.Name);
        string value = AlertSettings.ValueOf(new Alert("id", AlertRequest.Check(request), "node-a"));
        var setting = new SettingFact(name, value, new ClaimStamp(1, A, 0));
        return new AlertSettings(ImmutableSortedDictionary<string, SettingFact>.Empty.Add(name, setting)).Alerts.Single().Spec;
    }));
}
