using System.Reflection;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tests.Architecture;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

public sealed class EventsReferenceTests
{
    /// <summary>In the order of their declarations.</summary>
    private static readonly FieldInfo[] Fields = [.. typeof(EventTypes).GetFields().OrderBy(field => field.MetadataToken)];

    [Fact]
    public void The_page_lists_each_type() => Assert.Null(new ReferencePage("events").DifferenceFromGenerated(
        Fields.Select(field => (EventType)field.GetValue(null)!).GroupBy(type => type.Topic, StringComparer.Ordinal).SelectMany(Section)));

    [Fact]
    public void The_daemon_uses_each_type_and_creates_no_other()
    {
        MemberInfo[] used =
        [
            .. typeof(EventTypes).Assembly.GetTypes().Except([typeof(EventTypes), typeof(EventType)]).SelectMany(TypeReferences.MembersOf),
        ];

        Assert.Empty(Fields.Except(used).Select(field => field.Name));
        Assert.DoesNotContain(used, member => member is ConstructorInfo && member.DeclaringType == typeof(EventType));
    }

    private static IEnumerable<string> Section(IGrouping<string, EventType> types) =>
        [$"## {types.Key}", "", .. ReferencePage.Table(["Type", "Meaning"], types.Select(Row)), ""];

    private static IReadOnlyList<string> Row(EventType type) => [$"`{type.Name}`", type.Meaning];
}
