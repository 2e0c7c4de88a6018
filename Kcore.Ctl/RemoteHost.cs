using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl;

/// <summary>
/// The daemon of another host, for <c>KCORE_HOST=ssh://root@node-a</c>. ssh forwards a local Unix socket to the socket of that daemon until the object is disposed.
/// </summary>
internal sealed class RemoteHost : IDisposable
{
    public const string Variable = "KCORE_HOST";

    private const string Scheme = "ssh://";

    private readonly Surroundings _surroundings;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kctl-");

    /// <param name="address">Such as <c>ssh://root@node-a</c> or <c>ssh://node-a:2222</c>.</param>
    /// <exception cref="ProblemException">The address is wrong, or ssh cannot connect. ssh has then printed the reason.</exception>
    public RemoteHost(string address, Surroundings surroundings)
    {
        _surroundings = surroundings;
        Destination = address.Trim().TrimEnd('/');

        // ssh would read a name with a leading hyphen as an option.
        if (!Destination.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) || Destination[Scheme.Length] == '-')
        {
            _directory.Delete();
            throw CommandFailure.Invalid(
                $"KCORE_HOST must be like ssh://root@node-a, not '{address}'", next: null,
                "with a token, https://node-a:8443 works too");
        }

        // -f returns when the socket is ready.
        if (Ssh("-f", "-N", "-M", "-o", "ExitOnForwardFailure=yes", "-o", "ControlPersist=no", "-L", $"{Socket}:{Routes.DefaultSocket}") != 0)
        {
            _directory.Delete(recursive: true);
            throw new CommandFailure(new Problem(
                ErrorCode.Unavailable, $"ssh cannot connect to the daemon on {Destination}", ["KCORE_HOST names this host"],
                Remedy.Run($"ssh {Destination} kctl status")), ExitCode.NotReachable);
        }
    }

    public string Destination { get; }

    /// <summary>Leads to the daemon. Only this user can open it.</summary>
    public string Socket => Path.Combine(_directory.FullName, "kcored");

    public void Dispose()
    {
        Ssh("-q", "-O", "exit");
        _directory.Delete(recursive: true);
    }

    private int Ssh(params string[] options) =>
        _surroundings.Run(new ProgramCall("ssh", [.. options, "-S", Path.Combine(_directory.FullName, "control"), Destination], Stream.Null));
}
