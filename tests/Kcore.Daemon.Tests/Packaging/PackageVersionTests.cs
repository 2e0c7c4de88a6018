using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Tests.Packaging;

/// <summary>Each build of the package has a higher version than the builds of earlier commits, so that apt upgrades to it.</summary>
public sealed class PackageVersionTests : IDisposable
{
    private readonly string _tree = Directory.CreateTempSubdirectory("kcore-version-").FullName;

    public PackageVersionTests()
    {
        Directory.CreateDirectory(Path.Combine(_tree, "packaging"));
        Directory.CreateDirectory(Path.Combine(_tree, "Kcore.Daemon"));
        File.Copy(Path.Combine(Repository.Root, "packaging/version"), Path.Combine(_tree, "packaging/version"));
        File.WriteAllText(Path.Combine(_tree, "global.json"), "{}");
        File.WriteAllText(Path.Combine(_tree, "dev"), "");
        File.WriteAllText(Path.Combine(_tree, "README.md"), "");
        Directory.CreateDirectory(Path.Combine(_tree, "docs"));
        Release("0.1.0");
    }

    public void Dispose() => Directory.Delete(_tree, recursive: true);

    [SkippableFact]
    public async Task Versions_increase_with_each_commit_change_and_release()
    {
        Skip.If(!File.Exists("/usr/bin/git"), "git is not installed");
        Skip.If(!File.Exists("/usr/bin/dpkg"), "dpkg is not installed");
        List<string> versions = [await VersionAsync()];
        await GitAsync("init", "--quiet");
        await CommitAsync();
        versions.Add(await VersionAsync());

        File.WriteAllText(Path.Combine(_tree, "Kcore.Daemon/Program.cs"), "// a change");
        versions.Add(await VersionAsync());
        await CommitAsync();
        versions.Add(await VersionAsync());

        Release("0.2.0");
        await CommitAsync();
        await GitAsync("tag", "v0.2.0");
        versions.Add(await VersionAsync());
        await CommitAsync();
        versions.Add(await VersionAsync());

        Assert.Equal("0.1.0", versions[0]);
        Assert.Matches(@"^0\.1\.0\+git1\.[0-9a-f]{7}$", versions[1]);
        Assert.Matches(@"^0\.1\.0\+git1\.[0-9a-f]{7}\.[0-9]{14}$", versions[2]);
        Assert.Equal("0.2.0", versions[4]);
        foreach ((string earlier, string later) in versions.Zip(versions.Skip(1)))
        {
            CommandResult compared = await Command.RunAsync("dpkg", ["--compare-versions", earlier, "lt", later]);
            Assert.True(compared.ExitCode == 0, $"{later} is not higher than {earlier}");
        }
    }

    [Fact]
    public void A_program_reports_the_version_of_its_package()
    {
        string programs = Path.Combine(_tree, "usr/bin"), data = Path.Combine(_tree, "usr/share/kcore");
        Directory.CreateDirectory(programs);
        Directory.CreateDirectory(data);
        string release = ProgramVersion.Read(programs);
        Assert.Matches(@"^\d+\.\d+\.\d+$", release);

        File.WriteAllText(Path.Combine(data, "version"), "0.1.0+git620.36326c0\n");
        Assert.Equal("0.1.0+git620.36326c0", ProgramVersion.Read(programs));

        // The catalog would refuse this text.
        File.WriteAllText(Path.Combine(data, "version"), new string('1', 65));
        Assert.Equal(release, ProgramVersion.Read(programs));
    }

    private void Release(string number) =>
        File.WriteAllText(Path.Combine(_tree, "Directory.Build.props"), $"<Project><PropertyGroup><Version>{number}</Version></PropertyGroup></Project>");

    private async Task<string> VersionAsync() => (await Command.OutputAsync(Path.Combine(_tree, "packaging/version"))).TrimEnd();

    private async Task CommitAsync()
    {
        await GitAsync("add", "--all");
        await GitAsync("-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false", "commit", "--quiet", "--allow-empty", "--message=test");
    }

    private Task<string> GitAsync(params string[] arguments) => Command.OutputAsync("git", ["-C", _tree, .. arguments]);
}
