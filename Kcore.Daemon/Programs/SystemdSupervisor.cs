using System.Collections.Immutable;

namespace Kcore.Daemon.Programs;

/// <summary>
/// Runs programs as systemd units. systemd restarts them when they end, and keeps them running while this daemon restarts, is upgraded or is removed.
/// </summary>
/// <param name="directory">The directory of systemctl and systemd-run. If empty, they are searched in PATH.</param>
internal sealed class SystemdSupervisor(UnitFiles files, TimeProvider time, string directory = "") : IProgramSupervisor
{
    private static readonly TimeSpan _proof = TimeSpan.FromMilliseconds(300);

    private static readonly TimeSpan _shutdownInterval = TimeSpan.FromSeconds(5);

    /// <summary>The limit of systemctl itself. A shorter one would repeat a slow reload for ever, because each reload begins from the start.</summary>
    public static readonly TimeSpan ReloadLimit = TimeSpan.FromMinutes(3);

    private readonly UnitCommands _commands = new(time, directory);

    /// <summary>True after a reload without a result. The files are written already, so the next call would otherwise see no reason for a reload.</summary>
    private volatile bool _isReloadDue;

    public bool Restarts => true;

    /// <summary>Returns the arguments of systemd-run(1) for a program without a unit file.</summary>
    public static IEnumerable<string> TransientArguments(ProgramDescription program) =>
    [
        "--quiet",
        "--collect",
        $"--service-type={program.Type}",
        $"--unit={program.Unit}",
        $"--description={program.Description}",

        // The lines are escaped for unit files. Undo that for "%", because systemd-run expands no specifiers.
        .. program.UnitLines.Concat(program.ServiceLines).Select(l => $"--property={l.Replace("%%", "%", StringComparison.Ordinal)}"),
        .. program.User is { } user ? [$"--uid={user}"] : Array.Empty<string>(),
        .. program.Environment.Select(e => $"--setenv={e.Name}={e.Value}"),
        "--",
        program.Path,
        .. EscapedArguments(program),
    ];

    public async Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token)
    {
        try
        {
            // Write all files before the reload, because one reload suffices and takes long on a host with many units.
            bool hasChanged = programs.Where(p => p.Lifetime != UnitLifetime.UntilReboot).Select(files.Write).ToList().Contains(true);
            return hasChanged || _isReloadDue ? await ReloadAsync(token) : null;
        }
        catch (Exception e) when (e is (IOException and not LateAnswerException) or UnauthorizedAccessException)
        {
            return $"a unit file cannot be written: {e.Message}";
        }
    }

    public async Task<string?> StartAsync(ProgramDescription program, CancellationToken token)
    {
        if (program.Lifetime != UnitLifetime.UntilReboot)
        {
            if (await InstallAsync([program], token) is { } failure)
            {
                return failure;
            }

            // systemd refuses to start a unit that has reached its start limit, so reset its counter. Ignore the error for a unit that has not
            // failed.
            _ = await SystemctlAsync(["reset-failed", program.Unit], token);
            return await SystemctlAsync(["start", "--no-block", program.Unit], token);
        }

        if (await StartTransientAsync(program, token) is { } refused)
        {
            await OutlastShutdownAsync(token);
            return refused;
        }

        if (!program.ReportsStart)
        {
            return null;
        }

        // The program is executing, but it may be unable to serve. It would then end immediately, and systemd would restart it forever.
        await Task.Delay(_proof, time, token);
        if (await SystemctlAsync(["is-active", "--quiet", program.Unit], token) is null)
        {
            return null;
        }

        // Stop the unit. Otherwise systemd would restart it twice a second and fill the journal. The caller retries with growing waits.
        _ = await StopAsync(program, UnitCommands.Timeout, token);
        return $"{program.Name} does not stay up (journalctl -u {program.Unit})";
    }

    public Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token) => StopAsync([program], limit, token);

    public async Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token)
    {
        if (programs.Count == 0)
        {
            return null;
        }

        string? failure = await StopAsync(programs, limit, token);
        try
        {
            if (programs.Select(files.Remove).ToList().Contains(true))
            {
                string? notReloaded = await _commands.RunAsync("systemctl", ["daemon-reload"], token, ReloadLimit);
                failure ??= notReloaded;
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"a unit file cannot be removed: {e.Message}";
        }

        // Ignore the error for units that have not failed or no longer exist.
        _ = await _commands.RunAsync("systemctl", ["reset-failed", .. programs.Select(p => p.Unit)], token);
        return failure;
    }

    public async Task<ImmutableDictionary<string, ProgramState>> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token)
    {
        if (programs.Count == 0)
        {
            return ImmutableDictionary<string, ProgramState>.Empty;
        }

        (string output, string? failure) = await _commands.AnswerAsync(
            "systemctl", ["show", $"--property={ProgramState.Properties}", "--", .. programs.Select(p => p.Unit)], token);
        if (failure is not null)
        {
            throw new IOException(failure);
        }

        Dictionary<string, ProgramState> states = ProgramState.Parse(output);
        return programs.ToImmutableDictionary(p => p.Unit, p => states.GetValueOrDefault(p.Unit, ProgramState.Unknown), StringComparer.Ordinal);
    }

    private static IEnumerable<string> EscapedArguments(ProgramDescription program) =>
        program.Arguments.Select(a => a.Replace("$", "$$", StringComparison.Ordinal));

    private async Task<string?> SystemctlAsync(string[] arguments, CancellationToken token) =>
        (await _commands.AnswerAsync("systemctl", arguments, token)).Failure;

    private async Task<string?> ReloadAsync(CancellationToken token)
    {
        _isReloadDue = false;
        try
        {
            return (await _commands.AnswerAsync("systemctl", ["daemon-reload"], token, ReloadLimit)).Failure;
        }
        catch (LateAnswerException)
        {
            _isReloadDue = true;
            throw;
        }
    }

    /// <summary>While the host shuts down, systemd stops all units and starts none. This is no failure, so wait for the end of the daemon.</summary>
    private async Task OutlastShutdownAsync(CancellationToken token)
    {
        while ((await _commands.AskAsync("systemctl", ["is-system-running"], token)).Output.Trim() == "stopping")
        {
            await Task.Delay(_shutdownInterval, time, token);
        }
    }

    private async Task<string?> StartTransientAsync(ProgramDescription program, CancellationToken token)
    {
        // If the transient unit is still loaded, it has failed, waits for its restart, another unit refers to it, or another program is about to
        // start or stop it.
        if (await ShowIfLoadedAsync(program, token) is { } loaded)
        {
            bool same = loaded.Contains($"argv[]={string.Join(' ', EscapedArguments(program).Prepend(program.Path))} ;", StringComparison.Ordinal);
            if (!same)
            {
                _ = await SystemctlAsync(["stop", program.Unit], token);
            }
            else if (await SystemctlAsync(["restart", "--job-mode=fail", program.Unit], token) is null)
            {
                // The restart succeeded without cancelling another program's job.
                return null;
            }

            _ = await SystemctlAsync(["reset-failed", program.Unit], token);
            if (!same && await UnloadAsync(program, token) is { } failure)
            {
                return failure;
            }
        }

        return (await _commands.AnswerAsync("systemd-run", TransientArguments(program), token)).Failure;
    }

    /// <summary>Returns the properties of a unit that contain its command line, or null if the unit is not loaded.</summary>
    private async Task<string?> ShowIfLoadedAsync(ProgramDescription program, CancellationToken token)
    {
        (string shown, _) = await _commands.AnswerAsync("systemctl", ["show", "--property=LoadState,ExecStart", program.Unit], token);
        return shown.Contains("LoadState=loaded", StringComparison.Ordinal) ? shown : null;
    }

    /// <summary>
    /// Frees the name of a stopped transient unit. systemd keeps it while another unit refers to it, as the unit of a VM's NICs does to the DHCP server.
    /// systemctl has no command for this.
    /// </summary>
    private async Task<string?> UnloadAsync(ProgramDescription program, CancellationToken token)
    {
        if (await ShowIfLoadedAsync(program, token) is null)
        {
            return null;
        }

        try
        {
            files.RemoveTransient(program);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"a unit file cannot be removed: {e.Message}";
        }

        return await ReloadAsync(token);
    }

    private Task<string?> StopAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token)
    {
        string[] wait = limit == TimeSpan.Zero ? ["--no-block"] : [];
        return _commands.RunAsync(
            "systemctl", ["stop", .. wait, "--", .. programs.Select(p => p.Unit)], token, limit == TimeSpan.Zero ? UnitCommands.Timeout : limit);
    }
}
