using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Runs the verbs of <c>host.sh</c> on one host.</summary>
/// <param name="subject">The host in messages, such as <c>node node-b</c>.</param>
/// <param name="remote">The destination for ssh, and how its user becomes root. Null is the host of kctl.</param>
internal sealed class HostShell(Surroundings around, string subject, (string Destination, SudoLogins Sudo)? remote)
{
    /// <summary>The exit code of ssh for a connection that fails or ends.</summary>
    public const int Disconnected = 255;

    /// <summary>A program that a signal has ended has a higher exit code.</summary>
    private const int SignalBase = 128;

    private static readonly TimeSpan SignalDelay = TimeSpan.FromMilliseconds(200);

    private static readonly string Script = ReadScript();

    public string Subject => subject;

    public static HostShell Local(Surroundings around) => new(around, "this host", null);

    /// <summary>Returns the command that shows the log of the daemon on this host.</summary>
    public Remedy ShowJournal()
    {
        if (remote is null)
        {
            return Remedy.Run("journalctl -u kcored");
        }

        (string destination, SudoLogins sudo) = remote.Value;
        return sudo.UsesSudo(destination)
            ? Remedy.Run($"ssh -t {destination} sudo journalctl -u kcored")
            : Remedy.Run($"ssh {destination} journalctl -u kcored");
    }

    /// <returns>The exit code.</returns>
    /// <param name="words">The verb and its arguments.</param>
    /// <param name="isQuiet">Hides the errors of ssh, for a host that is expected to be down.</param>
    /// <exception cref="CommandFailure">The user of the login cannot become root.</exception>
    public int Run(ImmutableArray<string> words, Stream? input = null, Stream? output = null, bool isQuiet = false)
    {
        ProgramCall? call = CallOf(words, input ?? Stream.Null, isQuiet);
        if (call is null)
        {
            return Disconnected;
        }

        int code = around.Run(call with { Output = output });
        if (code > SignalBase)
        {
            // Ctrl-C reaches the program and kctl at the same time, and the program may end before kctl has noticed it.
            around.Interrupted.WaitHandle.WaitOne(SignalDelay);
        }

        return code;
    }

    /// <inheritdoc cref="Run" path="/param"/>
    /// <param name="action">The subject of the error, such as <c>the installation</c>.</param>
    /// <exception cref="CommandFailure">The verb has failed.</exception>
    public void Do(string action, ImmutableArray<string> words, Stream? input = null, Stream? output = null) => Check(action, Run(words, input, output));

    /// <inheritdoc cref="Run" path="/param"/>
    /// <returns>Null if the verb has failed.</returns>
    public HostAnswer? Ask(ImmutableArray<string> words, bool isQuiet = false)
    {
        using var output = new MemoryStream();
        int code = Run(words, output: output, isQuiet: isQuiet);
        around.Interrupted.ThrowIfCancellationRequested();
        return code == 0 ? new HostAnswer(Encoding.UTF8.GetString(output.ToArray())) : null;
    }

    /// <exception cref="CommandFailure">The exit code is not 0.</exception>
    public void Check(string action, int code)
    {
        around.Interrupted.ThrowIfCancellationRequested();
        if (code == Disconnected && remote is not null)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"{action} failed on {subject}, because ssh could not log in or has lost its connection; its output is above",
                ["ssh uses the keys of the user who runs kctl, which is root after sudo"],
                Remedy.Run($"ssh-copy-id {ShellWord.Of(remote.Value.Destination)}")));
        }

        if (code != 0)
        {
            throw new CommandFailure(
                new Problem(ErrorCode.FailedPrecondition, $"{action} failed on {subject} with exit code {code}; its output is above", [], null));
        }
    }

    /// <returns>Null if ssh does not reach the host.</returns>
    private ProgramCall? CallOf(ImmutableArray<string> words, Stream input, bool isQuiet)
    {
        if (remote is null)
        {
            return new ProgramCall("sh", ["-c", Script, "host.sh", .. words], input);
        }

        (string destination, SudoLogins sudo) = remote.Value;
        var login = new SshLogin(around, destination, Script, isQuiet);
        RootAccess? access = sudo.AccessTo(login);
        return access is null ? null : login.CallOf(access, words, input);
    }

    private static string ReadScript()
    {
        using var reader = new StreamReader(typeof(HostShell).Assembly.GetManifestResourceStream("host.sh")!);
        return reader.ReadToEnd();
    }
}
