using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Operations.Alerts;

/// <summary>
/// Passes mail to the host's <c>sendmail</c>. Under systemd it runs as a transient unit, because the sandbox of kcored.service disables the set-user-id and
/// set-group-id programs of Exim and Postfix. Input and output are files beside the API socket, because <c>systemd-run --pipe</c> needs D-Bus.
/// </summary>
internal sealed class Sendmail(NodeOptions options, IProgramSupervisor supervisor, UnitCommands commands)
{
    public const string Missing = "this host has no program sendmail";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    public static bool IsInstalled => ProgramPath.Find("sendmail") is not null;

    /// <summary>Returns the reason of a failure, or null.</summary>
    public async Task<string?> SendAsync(string mail, CancellationToken token)
    {
        if (ProgramPath.Find("sendmail") is not { } program)
        {
            return Missing;
        }

        string folder = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(options.Socket))!, $"mail-{AlertStore.NewId()}");
        string input = Path.Combine(folder, "input"), output = Path.Combine(folder, "output");
        Directory.CreateDirectory(folder, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        try
        {
            await File.WriteAllTextAsync(input, mail, token);
            await File.WriteAllTextAsync(output, "", token);
            string? failure = supervisor is SystemdSupervisor
                ? await commands.RunAsync("systemd-run", UnitArguments(program, input, output), token, Timeout + UnitCommands.Timeout)
                : await commands.RunAsync("sh", ["-c", "exec \"$0\" -t -i <\"$1\" >\"$2\" 2>&1", program, input, output], token, Timeout);
            if (failure is null)
            {
                return null;
            }

            string said = (await File.ReadAllTextAsync(output, token)).Trim().Split('\n')[0];
            return said.Length > 0 ? $"sendmail failed: {said}" : $"sendmail failed without a message, or did not end within {Timeout.TotalSeconds:0} s";
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    /// <summary>systemd-run waits for a oneshot unit. The user sets HOME, for ~/.msmtprc. The kill mode lets Exim deliver in the background.</summary>
    private static string[] UnitArguments(string program, string input, string output) =>
    [
        "--quiet", "--collect", "--description=Mail from Kcore", "--service-type=oneshot", "--uid=root", "--property=KillMode=process",
        $"--property=TimeoutStartSec={Timeout.TotalSeconds:0}", $"--property=StandardInput=file:{input}", $"--property=StandardOutput=file:{output}",
        "--", program, "-t", "-i",
    ];
}
