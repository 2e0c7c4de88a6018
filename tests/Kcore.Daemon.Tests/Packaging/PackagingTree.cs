using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Packaging;

/// <summary>A temporary directory with a small source tree in <c>tree</c>, which has the real scripts of <c>packaging</c>.</summary>
internal sealed class PackagingTree : IDisposable
{
    private const string Create = """
        mkdir -p tree/docs tree/Kcore.Daemon
        cp -r "$SOURCES/packaging" tree
        cd tree
        echo '$Format:%ct$' > packaging/commit-time
        echo '<Version>0.2.0</Version>' > Directory.Build.props
        echo '[more](MORE.md#top)' > README.md
        touch global.json dev scripts MORE.md docs/page.md Kcore.Daemon/Program.cs
        """;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("kcore-");

    public string PathOf(string name) => Path.Combine(_home.FullName, name);

    public Task CreateAsync() => RunAsync(Create);

    /// <summary>Runs a script of bash in the directory. git and gpg do not see the settings of the user.</summary>
    public Task<CommandResult> TryAsync(string script) => Command.RunAsync(
        "env",
        [
            "--ignore-environment", $"--chdir={_home.FullName}", $"HOME={_home.FullName}", $"SOURCES={Repository.Root}", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
            "bash", "-euo", "pipefail", "-c", script,
        ],
        limit: TimeSpan.FromMinutes(3));

    /// <returns>The output of a script that has to succeed, without the last line break.</returns>
    public async Task<string> RunAsync(string script) => (await TryAsync(script)).OrThrow().Stdout.TrimEnd();

    public void Dispose() => _home.Delete(recursive: true);
}
