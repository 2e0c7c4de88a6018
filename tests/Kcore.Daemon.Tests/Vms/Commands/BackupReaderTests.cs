using System.Text.RegularExpressions;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Who can read the disks of a backup while root lists its files. A script stands for guestfish.</summary>
public sealed partial class BackupReaderTests
{
    [Fact]
    public async Task Each_visit_has_a_user_of_its_own_and_shares_no_files()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"backup vm db --to {share} --new");
        string programs = Directory.CreateDirectory(bench.PathOf("bin")).FullName;
        Executable.Write(Path.Combine(programs, "guestfish"), """
            #!/bin/sh
            echo "user $(id -u) $(id -g), cache $(realpath --relative-to . "$LIBGUESTFS_CACHEDIR"), home $(stat -c '%u %a' .)," \
              "disk $(stat -c %u disk-0)"
            """);

        string[] users = await Task.WhenAll(VisitAsync(), VisitAsync());

        Assert.NotEqual(users[0], users[1]);
        Assert.Empty(Command.Run("getent", ["passwd", .. users]).Stdout + Command.Run("getent", ["group", .. users]).Stdout);

        async Task<string> VisitAsync()
        {
            string path = $"PATH={programs}:{Environment.GetEnvironmentVariable("PATH")}";
            string kctl = Path.Combine(AppContext.BaseDirectory, "kctl");
            CommandResult visit = await Command.RunAsync("env", [path, kctl, "backup", "files", "db", "/", "--from", share]);
            Assert.Matches(PrivateVisit(), visit.Stderr);
            return PrivateVisit().Match(visit.Stderr).Groups["id"].Value;
        }
    }

    [GeneratedRegex(@"user (?<id>\d+) \k<id>, cache \., home \k<id> 700, disk \k<id>\n", RegexOptions.None, 30000)]
    private static partial Regex PrivateVisit();
}
