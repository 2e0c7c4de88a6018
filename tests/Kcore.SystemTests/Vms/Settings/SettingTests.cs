using Kcore.SystemTests.Lab;

namespace Kcore.SystemTests.Vms.Settings;

/// <summary>What a user has set survives every operation, or the output of that operation names the change.</summary>
public sealed class SettingTests(ITestOutputHelper output)
{
    [Fact]
    public void Each_member_of_a_request_has_a_row_or_a_reason()
    {
        IEnumerable<string> members =
            SettingTable.Requests.SelectMany(r => r.Request.GetProperties().Select(member => $"{r.Owner}.{member.Name}")).Distinct();
        IEnumerable<string> known = SettingTable.Rows.Select(row => row.Name).Where(name => name.Contains('.', StringComparison.Ordinal))
            .Concat(SettingTable.WithoutRow.SelectMany(group => group.Members));

        Assert.Equal(members.Order(StringComparer.Ordinal), known.Order(StringComparer.Ordinal));
    }

    [Fact]
    public Task Each_operation_keeps_each_setting_or_names_the_change() => CrossAsync(isImported: false);

    [Trait("Category", "slow")]
    [Fact]
    public Task So_does_each_operation_on_an_imported_VM() => CrossAsync(isImported: true);

    private Task CrossAsync(bool isImported)
    {
        RequiresVms.Hypervisor();
        return OwnLan.OnAsync(3, output, async lan =>
        {
            var scene = new SettingScene(new ProtectedCluster(lan), isImported);
            await scene.CreateAsync();
            await using var operations = new SettingOperations(scene);
            Setting[] rows = [.. SettingTable.Rows.Where(row => (row.IsOfImported ?? isImported) == isImported)];
            List<string> faults = [];
            foreach (Operation operation in Enum.GetValues<Operation>())
            {
                await operations.PrepareAsync(operation);
                Observation before = await scene.ObserveAsync(scene.Name);
                string said = await operations.RunAsync(operation);
                Observation after = await scene.ObserveAsync(operations.ResultOf(operation));
                string[] found = [.. rows.Select(row => row.FaultOf(operation, before, after, said)).OfType<string>()];
                output.WriteLine($"--- {operation}\n{said}{string.Join('\n', found)}");
                faults.AddRange(found);
                await operations.UndoAsync(operation, said);
            }

            Assert.True(faults.Count == 0, string.Join('\n', faults));
        });
    }
}
