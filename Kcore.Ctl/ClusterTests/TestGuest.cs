using Kcore.Contracts;
using Kcore.Transfers;

namespace Kcore.Ctl.ClusterTests;

/// <summary>A VM of the test.</summary>
internal sealed class TestGuest(TransferContext context, string name, string node)
{
    /// <summary>Enough for the first boot of a cloud image without KVM.</summary>
    private static readonly TimeSpan BootLimit = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan ReplicaLimit = TimeSpan.FromMinutes(15), Poll = TimeSpan.FromSeconds(1);

    public string Name => name;

    public string Node { get; set; } = node;

    /// <summary>Empty until the VM has booted.</summary>
    public string Address { get; private set; } = "";

    public GuestShell Shell { get; } = new(context, name);

    public VmDetail Detail() => context.Client.GetVm(name).Value;

    public void WaitForShell()
    {
        // Typing too early would stop the boot menu.
        WaitUntil(BootLimit, "a boot", () =>
        {
            VmPing ping = context.Client.PingVm(name).Value;
            if (ping.State is "Failed" or "Stopped")
            {
                throw TestResults.Failure($"the VM does not run: {ping.Reason ?? ping.State}");
            }

            Address = ping.Address ?? "";
            return ping.Answers ? null : ping.Reason ?? "the VM does not answer a ping of its host";
        });
        WaitUntil(BootLimit, "a shell", () => Shell.Answers() ? null : "the image must have cloud-init, systemd and a serial console");
    }

    /// <returns>The node of the replica.</returns>
    public string WaitForReplica()
    {
        VmCopyInfo? replica = null;
        WaitUntil(ReplicaLimit, "a complete replica", () =>
        {
            replica = Detail().Copy;
            return replica?.IsComplete == true ? null : replica?.Reason ?? "the transfer has not ended";
        });
        return replica?.Node ?? "";
    }

    public void RequireMark(string mark)
    {
        if (GuestScripts.Value(Shell.Run(GuestScripts.ReadMark), "mark") != mark)
        {
            throw TestResults.Failure("the disk of the VM lacks data that the guest has flushed");
        }
    }

    /// <param name="obstacle">Returns null if the wait is over.</param>
    private void WaitUntil(TimeSpan limit, string goal, Func<string?> obstacle)
    {
        long start = context.Time.GetTimestamp();
        for (string? cause = obstacle(); cause is not null; cause = obstacle())
        {
            if (context.Time.GetElapsedTime(start) > limit)
            {
                throw TestResults.Failure($"waited {limit.TotalMinutes:0} minutes for {goal}: {cause}");
            }

            context.Report.Waiting($"waiting for {goal} of the VM on {Node}");
            context.Pause(Poll);
            context.Token.ThrowIfCancellationRequested();
        }
    }
}
