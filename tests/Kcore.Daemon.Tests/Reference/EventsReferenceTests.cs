using System.Text.RegularExpressions;
using Kcore.Daemon.Api.Access;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

/// <summary>The daemon has no list of its event types, so this test reads them from the calls that record events.</summary>
public sealed partial class EventsReferenceTests
{
    [Fact]
    public void The_page_lists_the_types_that_are_recorded()
    {
        var page = new ReferencePage("events");
        IEnumerable<string> recorded = Repository.Sources("Kcore.Daemon").Select(Repository.Read).SelectMany(TypesIn);
        string? difference = page.Difference(recorded, page.Rows("Type").SelectMany(row => ReferencePage.CodeIn(row[0])));

        Assert.True(difference is null, difference);
    }

    private static IEnumerable<string> TypesIn(string source)
    {
        string[] arguments = [.. FirstArgument().Matches(source).Select(call => call.Groups["type"].Value)];

        // If a variable or a constant has the type, its value is in the same file.
        IEnumerable<Match> named = arguments.Any(argument => !argument.Contains('"', StringComparison.Ordinal)) ? NamedType().Matches(source) : [];
        return
            from match in arguments.SelectMany(argument => Literal().Matches(argument)).Concat(named)
            from kind in Enum.GetNames<AccountKind>()
            select match.Groups["type"].Value.Replace("{kind}", kind, StringComparison.Ordinal);
    }

    /// <summary>Matches calls of the event log, and of the methods that wrap it.</summary>
    [GeneratedRegex(@"\b(events\.Add(Routine)?|Event|Tell\w*)\((?<type>[^,;]+),", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex FirstArgument();

    [GeneratedRegex("\"(?<type>(\\{kind\\})?([A-Z][a-z]+)+)\"", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Literal();

    [GeneratedRegex("(?<!cref=|name=)\"(?<type>([A-Z][a-z]+){2,})\"", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex NamedType();
}
