using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Builds the calls of ssh that run <c>host.sh</c> on another host, directly or through sudo.</summary>
/// <param name="script">The text of <c>host.sh</c>.</param>
/// <param name="isQuiet">Hides the errors of ssh.</param>
internal sealed class SshLogin(Surroundings around, string destination, string script, bool isQuiet)
{
    /// <summary>Begins the line of the standard input that has the script.</summary>
    private const string Marker = "kcore-script";

    /// <summary>
    /// Reads the script from the standard input, because sudo writes its arguments to the log. Earlier lines are skipped.
    /// So the password does not reach the verb if sudo has stopped asking for it. Root may be unable to read the home directory.
    /// </summary>
    private const string Loader =
        $"""cd /; while read -r word text && [ "$word" != {Marker} ]; do :; done; eval "$(echo "$text" | base64 -d)" """;

    /// <summary>sudo ignores an earlier authentication, shows no prompt, and reads one line of the standard input.</summary>
    private static readonly ImmutableArray<string> SudoWithPassword = ["sudo", "-k", "-S", "-p", ""];

    public string Destination => destination;

    /// <summary>Returns the call that runs a verb as root.</summary>
    /// <param name="words">The verb and its arguments.</param>
    public ProgramCall CallOf(RootAccess access, ImmutableArray<string> words, Stream input)
    {
        if (!access.UsesSudo)
        {
            return Ssh(["sh", "-c", script, "host.sh", .. words], input);
        }

        ImmutableArray<string> sudo = access.Password is null ? ["sudo", "-n"] : SudoWithPassword;
        string passwordLine = access.Password is null ? "" : $"{access.Password}\n";
        string scriptLine = $"{Marker} {Convert.ToBase64String(Encoding.UTF8.GetBytes(script))}\n";
        ProgramCall call = Ssh([.. sudo, "sh", "-c", Loader, "host.sh", .. words], input);
        return call with { InputPrefix = Encoding.UTF8.GetBytes(passwordLine + scriptLine) };
    }

    /// <summary>Runs the verb <c>access</c> as the user of the login.</summary>
    /// <returns>Null if the login has failed.</returns>
    public HostAnswer? AskAccess()
    {
        using var output = new MemoryStream();
        int code = around.Run(CallOf(RootAccess.Direct, ["access"], Stream.Null) with { Output = output });
        return code == 0 ? new HostAnswer(Encoding.UTF8.GetString(output.ToArray())) : null;
    }

    /// <summary>Sends nothing but the password, because sudo would count each further line as a failed attempt.</summary>
    /// <param name="errors">Null shows the errors of sudo.</param>
    /// <returns>The exit code.</returns>
    public int TryPassword(string password, Stream? errors)
    {
        ProgramCall call = Ssh([.. SudoWithPassword, "sh", "-c", ":"], Stream.Null);
        return around.Run(call with { InputPrefix = Encoding.UTF8.GetBytes($"{password}\n"), Output = Stream.Null, Errors = errors });
    }

    private ProgramCall Ssh(ImmutableArray<string> command, Stream input) => new(
        "ssh",
        [
            .. isQuiet ? (string[])["-q"] : [], "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10",
            "--", destination, string.Join(' ', command.Select(ShellWord.Of)),
        ],
        input);
}
