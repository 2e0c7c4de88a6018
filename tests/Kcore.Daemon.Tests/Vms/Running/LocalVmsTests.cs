using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class LocalVmsTests
{
    [Fact]
    public void A_command_changes_a_VM_only_while_it_is_ready()
    {
        using var database = new TestDatabase();
        var table = new VmTable(database.Database);
        foreach (VmPhase phase in Enum.GetValues<VmPhase>())
        {
            table.Change(_ => VmSample.Record with { Phase = phase });

            // The command has found the VM while it was ready.
            Exception? refusal =
                Record.Exception(() => VmSample.OwnerOf(table).Edit(VmSample.Record, vm => vm.With(s => s with { Cpus = 7 })));
            bool isChanged = table.Current.Current.Find(VmSample.Record.Id)!.Spec.Cpus == 7;
            Assert.Equal((phase, phase == VmPhase.Ready, phase != VmPhase.Ready), (phase, isChanged, refusal is RefusedException));
        }
    }
}
