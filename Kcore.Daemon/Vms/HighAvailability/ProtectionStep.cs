using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>What <see cref="ProtectionLoop"/> does next.</summary>
internal abstract record ProtectionStep
{
    /// <summary>Identifies the step in later turns.</summary>
    public abstract object Key { get; }

    /// <summary>Asks the log which VMs still belong to this node.</summary>
    public sealed record Renew : ProtectionStep
    {
        public override object Key => typeof(Renew);
    }

    /// <summary>Stores the records for which the database had no space.</summary>
    public sealed record Store : ProtectionStep
    {
        public override object Key => typeof(Store);
    }

    /// <summary>Takes the row of a VM that has moved to this node.</summary>
    public sealed record Succeed(VmRecord Vm) : ProtectionStep
    {
        public override object Key => (typeof(Succeed), Vm.Id);
    }

    /// <summary>Tells the log that a VM is not protected any more.</summary>
    public sealed record End(ProtectionFact Row) : ProtectionStep
    {
        public override object Key => (Row.Vm, false);
    }

    /// <summary>Performs a step of <see cref="OwnerRules"/>.</summary>
    /// <param name="Row">The row from which the step follows. The log refuses the step if the row has changed since.</param>
    public sealed record Act(VmRecord Vm, OwnerDecision Decision, ProtectionFact? Row) : ProtectionStep
    {
        /// <summary>A pause does not wait for a step that needs the log.</summary>
        public override object Key =>
            (Vm.Id, Decision.Step is OwnerStep.Pause or OwnerStep.Continue or OwnerStep.ReleaseClaim or OwnerStep.GiveUp);
    }

    /// <summary>Records a change of the state of a VM.</summary>
    public sealed record Record(VmRecord Vm, HaStatus Status) : ProtectionStep
    {
        public override object Key => (Vm.Id, Status.State);
    }

    /// <summary>Looks at the mirror of a VM, and keeps its replica up to date.</summary>
    public sealed record Tend(VmRecord Vm) : ProtectionStep
    {
        public override object Key => (Vm.Id, false);
    }

    /// <summary>Checks the disks of VMs, and their replicas on one node.</summary>
    public sealed record Check(NodeId? Peer, ImmutableArray<VmRecord> Vms) : ProtectionStep
    {
        public override object Key => (typeof(Check), Peer);
    }
}
