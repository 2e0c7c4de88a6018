using System.Collections.Immutable;

namespace Kcore.Daemon.Programs;

/// <summary>
/// Runs programs that outlive the daemon, either with systemd or as child processes. Methods that return text return the reason of a failure, or
/// null. If the outcome of an installation, a start or a read is unknown after a time limit, they throw <see cref="LateAnswerException"/>.
/// </summary>
internal interface IProgramSupervisor
{
    /// <summary>Whether the supervisor restarts a program that ended, without the daemon.</summary>
    bool Restarts { get; }

    /// <summary>
    /// Writes the unit files that changed, and enables or disables them. Running programs are not restarted. Programs without a unit file are
    /// ignored.
    /// </summary>
    Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token);

    /// <summary>
    /// Starts a program that is not running. If it has a unit file, this method installs the file and returns without waiting for the start;
    /// <see cref="ReadAsync"/> shows the outcome. Any other program is already executing when this method returns.
    /// </summary>
    Task<string?> StartAsync(ProgramDescription program, CancellationToken token);

    /// <summary>Stops a program. It stays stopped until <see cref="StartAsync"/> or the next boot.</summary>
    /// <param name="program">The program.</param>
    /// <param name="limit">
    /// How long to wait for its end; zero returns immediately. After the limit, a child of the daemon is killed. For a unit, TimeoutStopSec= decides.
    /// </param>
    /// <param name="token">Cancels the wait.</param>
    Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token);

    /// <summary>Stops programs and removes their unit files.</summary>
    /// <param name="programs">The programs.</param>
    /// <param name="limit">As for <see cref="StopAsync"/>, but for all programs together.</param>
    /// <param name="token">Cancels the wait.</param>
    Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token);

    /// <summary>Returns the state of each given program, by name of its unit.</summary>
    /// <exception cref="IOException">systemd does not answer.</exception>
    Task<ImmutableDictionary<string, ProgramState>> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token);
}
