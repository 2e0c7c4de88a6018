using Kcore.TestKit;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Tests;

/// <summary>Each member of a request survives the state, and its change is a change of the plan.</summary>
public sealed class MemberTests
{
    [Fact]
    public void Firewall_groups() => Check(RequestExamples.Group, FirewallGroupResource.Schema);

    [Fact]
    public void Backup_schedules() => Check(RequestExamples.Schedule, BackupScheduleResource.Schema);

    private static void Check<T>(MemberExamples<T> examples, Block schema)
    {
        Assert.Empty(examples.LostBy(request =>
        {
            Value stored = JsonValues.ReadState(schema, JsonValues.WriteState(schema, StateOf(request)));
            return JsonValues.ToContract(schema, schema.WithoutDefaults(stored), examples.Contract);
        }));
        Assert.Empty(examples.IgnoredBy((before, after) => Plan.Of(schema, StateOf(before), StateOf(after)).State.Equals(StateOf(before))));

        Value StateOf(T request) => JsonValues.FromContract(schema, request, examples.Contract);
    }
}
