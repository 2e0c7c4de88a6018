using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Keeps automatic steps from flapping: nothing moves twice within <see cref="Pause"/> for the same reason. Pure.</summary>
internal static class StepRule
{
    public static readonly TimeSpan Pause = TimeSpan.FromMinutes(10);

    /// <summary>Returns how long the next step must wait. Zero if it may begin.</summary>
    /// <param name="taken">The steps of all nodes.</param>
    public static TimeSpan WaitOf(UInt128 vm, StepReason reason, IEnumerable<StepFact> taken, DateTimeOffset now) =>
        taken.Where(s => s.Vm == vm && s.Reason == reason && IsRecent(s, now)).Select(s => Pause - (now - s.At)).DefaultIfEmpty().Max();

    /// <summary>
    /// A date far in the future comes from a wrong clock, and must not hold a VM on a broken host. Each node still obeys its own steps.
    /// </summary>
    public static bool IsRecent(StepFact step, DateTimeOffset now) => (now - step.At).Duration() < Pause;
}
