using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Backups;

/// <summary>OpenSSH's server. It runs as an ordinary user, because as root it needs an account and a directory that only its package creates.</summary>
internal sealed class SftpSite(NodeLan lan) : OtherSite(lan)
{
    /// <summary>Every Debian has this account.</summary>
    public const string User = "backup";

    public override string Repository => $"sftp:{User}@{Address}:{Files}";

    /// <summary>The directory of the repository.</summary>
    public string Files => Path.Combine(Store, "kcore");

    /// <summary>The only directory in which the user can write.</summary>
    public string Store => PathOf("store");

    /// <summary>The command lines of all processes of a node, recorded at each start of ssh.</summary>
    public string CommandLines => PathOf("command-lines");

    protected override int Port => 2222;

    protected override string[] Server =>
        ["setpriv", "--reuid", User, "--regid", User, "--clear-groups", PathOf("sshd"), "-D", "-e", "-f", PathOf("sshd_config")];

    public static async Task<SftpSite> StartAsync(NodeLan lan)
    {
        var site = new SftpSite(lan);
        await site.PrepareAsync();
        await site.StartServerAsync();
        return site;
    }

    private async Task PrepareAsync()
    {
        string? sshd = Array.Find(["/usr/sbin/sshd", Path.Combine(TestKit.Repository.Root, "out/tools/sshd")], File.Exists);
        Assert.SkipWhen(sshd is null, "needs sshd, which ./dev test long extracts");
        await CreateAsync();

        // The user may have no access to the sources.
        Executable.Copy(sshd, PathOf("sshd"));
        Directory.CreateDirectory(Store);
        await Command.OutputAsync("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", PathOf("host"));
        await Command.OutputAsync("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", PathOf("client"));
        await Command.OutputAsync("chown", User, Store, PathOf("host"));
        await File.WriteAllTextAsync(PathOf("known_hosts"), $"[{Address}]:{Port} {await File.ReadAllTextAsync(PathOf("host.pub"))}");
        await File.WriteAllTextAsync(PathOf("sshd_config"), $"""
            ListenAddress {Address}:{Port}
            HostKey {PathOf("host")}
            AuthorizedKeysFile {PathOf("client.pub")}
            StrictModes no
            AuthenticationMethods publickey
            PidFile none
            Subsystem sftp internal-sftp
            """);

        // ssh finds the home directory without the environment. The default key exchange takes ten times as long.
        Executable.Write(PathOf("bin/ssh"), $"""
            #!/bin/sh
            for pid in $(ip netns pids "$(ip netns identify)"); do tr '\0' ' ' < /proc/$pid/cmdline; echo; done >> {CommandLines} 2> /dev/null
            exec /usr/bin/ssh -F none -p {Port} -i {PathOf("client")} -o IdentityAgent=none -o UserKnownHostsFile={PathOf("known_hosts")} \
              -o KexAlgorithms=curve25519-sha256 "$@"
            """);
    }
}
