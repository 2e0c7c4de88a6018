using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Api;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

/// <summary>Generates the table of routes in the reference of the API. A system test runs the examples of that page.</summary>
public sealed class ApiReferenceTests
{
    private static readonly ReferencePage Page = new("api");

    [Fact]
    public void The_page_lists_all_routes()
    {
        IEnumerable<string[]> rows = DeclaredRoutes.All.OrderBy(r => r.Path, StringComparer.Ordinal).ThenBy(r => r.Method, StringComparer.Ordinal).Select(Row);
        string? difference = Page.DifferenceFromGenerated(ReferencePage.Table(["Method", "Path", "Role", "Summary", "Query parameters"], rows));

        Assert.True(difference is null, difference);
    }

    [Fact]
    public void The_page_lists_the_error_codes()
    {
        string? difference = Page.Difference(Enum.GetNames<ErrorCode>(), Page.Rows("`code`").SelectMany(row => ReferencePage.CodeIn(row[0])));

        Assert.True(difference is null, difference);
    }

    private static string[] Row(ApiRoute route) =>
    [
        route.Method,
        $"`{route.Path}`",
        route.Audience == Audience.Anybody ? "none" : $"{Account.NameOf(route.Role)}{(route.NeedsAllVms ? " of all VMs" : "")}",
        route.Text.ReplaceLineEndings(" ").Split(". ")[0].TrimEnd('.').Replace("|", "\\|", StringComparison.Ordinal),
        string.Join(", ", route.Query.Select(parameter => $"`{parameter.Name}`")),
    ];
}
