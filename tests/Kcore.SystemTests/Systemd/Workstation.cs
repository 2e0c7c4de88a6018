using System.Globalization;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>The computer of an administrator: programs of this machine that run in the network of the switch, and log in to all hosts as root.</summary>
internal sealed class Workstation(SystemdLan lan) : IDisposable
{
    private const string Setup = """
        ssh-keygen -q -t ed25519 -N '' -f key
        printf '%s\n' "IdentityFile $PWD/key" "UserKnownHostsFile $PWD/known" 'StrictHostKeyChecking accept-new' 'BatchMode yes' > config
        printf '#!/bin/sh\nexec /usr/bin/ssh -F %s/config "$@"\n' "$PWD" > ssh
        chmod +x ssh
        ln -s "$0" kctl
        """;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("kcore-");

    /// <summary>Creates the file <c>key.pub</c>, and lets the hosts accept it.</summary>
    public async Task PrepareAsync()
    {
        await RunAsync("sh", "-euc", Setup, Binaries.Ctl);
        await Task.WhenAll(lan.Hosts.Select(host => RootLogin.AllowKeyAsync(Path.Combine(_home.FullName, "key.pub"), host)));
    }

    /// <summary>Runs a program that has to succeed. <c>KCORE_HOST</c> names the first host.</summary>
    public async Task<CommandResult> RunAsync(params string[] command) => (await Command.RunAsync(
        "nsenter",
        [
            "--target", lan.SwitchPid.ToString(CultureInfo.InvariantCulture), "--net", "env", $"--chdir={_home.FullName}", $"HOME={_home.FullName}",
            $"PATH={_home.FullName}:/usr/bin:/bin", "LC_ALL=C.UTF-8", $"KCORE_HOST=ssh://root@{lan.Hosts[0].Address}", .. command,
        ],
        limit: TimeSpan.FromMinutes(20))).OrThrow();

    public void Dispose() => _home.Delete(recursive: true);
}
