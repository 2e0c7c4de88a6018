using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

public sealed class FindingsReferenceTests
{
    private static readonly ReferencePage Page = new("findings");

    [Fact]
    public void The_page_has_the_tables_of_all_kinds()
    {
        string? difference = Page.DifferenceFromGenerated(Enum.GetValues<FindingTopic>().SelectMany(SectionOf));

        Assert.True(difference is null, difference);
    }

    [Fact]
    public void The_page_lists_the_checks_that_the_doctor_always_shows()
    {
        string list = Page.Text.Split("always shows these checks:")[1].Split('.')[0];

        Assert.Equal(Checks.Of([]).Select(check => check.Name), ReferencePage.CodeIn(list));
    }

    [Fact]
    public void The_page_lists_the_members_of_a_finding()
    {
        IEnumerable<string> members = typeof(FindingInfo).GetProperties().Select(property => JsonNamingPolicy.CamelCase.ConvertName(property.Name));
        string? difference = Page.Difference(members, Page.Rows("Member").SelectMany(row => ReferencePage.CodeIn(row[0])));

        Assert.True(difference is null, difference);
    }

    private static IEnumerable<string> SectionOf(FindingTopic topic) =>
    [
        $"### {HeadingOf(topic)}",
        "",
        .. ReferencePage.Table(
            ["Check", "Kind", "Severity", "Meaning", "Remedy"], FindingKinds.All.Where(kind => kind.Topic == topic).Select(RowOf)),
        "",
    ];

    private static string HeadingOf(FindingTopic topic) => topic switch
    {
        FindingTopic.Vms => "VMs",
        FindingTopic.HighAvailability => "High availability",
        FindingTopic.Cluster => "Cluster and quorum",
        FindingTopic.Firewall => "Firewall and guests",
        FindingTopic.Monitoring => "Access and monitoring",
        _ => topic.ToString(),
    };

    private static string[] RowOf(FindingKind kind)
    {
        string check = kind.Check == FindingKinds.AnyCheck ? kind.Check : $"`{kind.Check}`";
        string severity = kind.Nature == FindingNature.Problem ? $"{kind.Severity}" : $"{kind.Severity}, {kind.Nature}";
        return [check, $"`{kind.Name}`", kind.VaryingSeverity ?? severity.ToLowerInvariant(), kind.Meaning, kind.Advice];
    }
}
