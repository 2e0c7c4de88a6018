using System.Collections.Concurrent;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>Finds out which logins need sudo and a password. The answers stay in memory until the command ends.</summary>
/// <param name="askPassword">Shows a prompt on the terminal, and returns the hidden answer.</param>
internal sealed class SudoLogins(Surroundings around, Func<string, string> askPassword)
{
    private readonly ConcurrentDictionary<string, RootAccess> _known = new(StringComparer.Ordinal);
    private string? _lastPassword;

    /// <summary>Returns whether a destination of ssh names root. An alias of ssh_config(5) may be root too.</summary>
    public static bool IsRoot(string destination) => destination.StartsWith("root@", StringComparison.Ordinal);

    /// <summary>Returns whether an earlier call has found that the login needs sudo.</summary>
    public bool UsesSudo(string destination) => _known.GetValueOrDefault(destination)?.UsesSudo == true;

    /// <returns>Null if ssh does not reach the host.</returns>
    /// <exception cref="ProblemException">The user cannot become root there.</exception>
    public RootAccess? AccessTo(SshLogin login)
    {
        if (IsRoot(login.Destination))
        {
            return RootAccess.Direct;
        }

        RootAccess? access = _known.GetValueOrDefault(login.Destination) ?? Probe(login);
        if (access is not null)
        {
            _known[login.Destination] = access;
        }

        return access;
    }

    private RootAccess? Probe(SshLogin login)
    {
        HostAnswer? answer = login.AskAccess();
        around.Interrupted.ThrowIfCancellationRequested();
        if (answer is null)
        {
            return null;
        }

        return answer["sudo"] switch
        {
            "missing" => throw Refusal(
                $"the login {login.Destination} is not root, and the host has no sudo",
                ["install sudo there and add the user to the group sudo, or log in as root"],
                Remedy.Run($"ssh {login.Destination} id")),
            "free" => new RootAccess(usesSudo: true, password: null),
            "password" => WithPassword(login),
            _ => RootAccess.Direct,
        };
    }

    private RootAccess? WithPassword(SshLogin login)
    {
        // A user usually has one password on all hosts, so try the last one before asking again.
        int code = _lastPassword is null ? 1 : login.TryPassword(_lastPassword, errors: Stream.Null);
        if (code is not (0 or HostShell.Disconnected))
        {
            _lastPassword = Ask(login.Destination);
            code = login.TryPassword(_lastPassword, errors: null);
        }

        around.Interrupted.ThrowIfCancellationRequested();
        return code switch
        {
            0 => new RootAccess(usesSudo: true, _lastPassword),
            HostShell.Disconnected => null,
            _ => throw Refusal(
                $"sudo refuses {login.Destination}; its output is above",
                ["the password is wrong, or the user may not run all commands as root"],
                Remedy.Run($"ssh -t {login.Destination} sudo -l")),
        };
    }

    private string Ask(string destination)
    {
        if (!around.IsInputTerminal)
        {
            throw Refusal(
                $"sudo needs the password of {destination}, and kctl has no terminal to ask for it",
                ["repeat the command on a terminal", "for a script, give the user a rule with NOPASSWD"],
                Remedy.Run($"ssh -t {destination} sudo visudo"));
        }

        return askPassword($"Password of {destination} for sudo: ");
    }

    private static CommandFailure Refusal(string message, string[] details, Remedy next) =>
        new(new Problem(ErrorCode.PermissionDenied, message, [.. details], next));
}
