using Kcore.TestKit;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Tests.Packaging;

/// <summary>The version of a package follows from its sources, and is higher than that of earlier commits, so that apt upgrades to it.</summary>
public sealed class PackageVersionTests : IDisposable
{
    private const string Version = "tree/packaging/version";

    private readonly PackagingTree _tree = new();

    public void Dispose() => _tree.Dispose();

    [Fact]
    public async Task Versions_increase_with_each_commit_also_in_one_second_or_with_a_wrong_clock()
    {
        List<string> versions = ["0.1.0+git1455.2daca7b.20261230032434", await BeginAsync()];
        versions.Add(await _tree.RunAsync($"echo one > tree/dev; {Version}"));
        versions.Add(await CommitAsync("2027-01-02T03:04:05Z"));
        versions.Add(await CommitAsync("2020-01-01T00:00:00Z"));
        versions.Add(await CommitAsync("2027-02-01T00:00:00Z"));

        Assert.Matches(@"^0\.2\.0\+20270102030405\.[0-9a-f]{10}$", versions[1]);
        Assert.Matches(@"^0\.2\.0\+20270102030405\.local\.[0-9a-f]{10}$", versions[2]);
        Assert.StartsWith("0.2.0+20270201000000.", versions[^1], StringComparison.Ordinal);
        foreach ((string earlier, string later) in versions.Zip(versions.Skip(1)))
        {
            await _tree.RunAsync($"dpkg --compare-versions {earlier} lt {later}");
        }
    }

    [Fact]
    public async Task A_tag_a_build_a_shallow_clone_and_an_archive_do_not_change_the_version()
    {
        await BeginAsync();
        string version = await CommitAsync("2027-02-01T00:00:00Z");

        string others = await _tree.RunAsync($"""
            git -C tree tag v0.2.0
            git clone --quiet --depth 1 "file://$PWD/tree" shallow
            git -C tree archive --prefix=archive/ HEAD | tar -x
            mkdir archive/out archive/Kcore.Daemon/obj
            touch archive/out/kcore.deb archive/Kcore.Daemon/obj/cache archive/dev
            {Version}; shallow/packaging/version; archive/packaging/version
            """);

        Assert.Equal([version, version, version], others.Split('\n'));
    }

    [Theory]
    [InlineData("true")]
    [InlineData("rm -rf tree/.git")]
    public async Task Different_changes_give_different_versions_with_and_without_git(string prepare)
    {
        await BeginAsync();
        string[] changes = [prepare, "echo a > tree/dev", "echo b > tree/dev", "echo a > tree/MORE.md", "mv tree/docs/{page,other}.md", "rm tree/Kcore.*/*"];

        string versions = await _tree.RunAsync(string.Join('\n', changes.Select(change => $"{change}; {Version}")));

        Assert.Equal(changes.Length, versions.Split('\n').Distinct(StringComparer.Ordinal).Count());
    }

    [Fact]
    public void A_program_reports_the_version_of_its_package()
    {
        string programs = _tree.PathOf("usr/bin"), data = _tree.PathOf("usr/share/kcore");
        Directory.CreateDirectory(programs);
        Directory.CreateDirectory(data);
        string release = ProgramVersion.Read(programs);
        string[] changelog = Repository.Read("packaging/debian/changelog").Split('\n');
        string released = changelog.First(line => line.StartsWith("kcore (", StringComparison.Ordinal) && !line.Contains("UNRELEASED"));
        Assert.StartsWith($"kcore ({release}) ", released, StringComparison.Ordinal);

        File.WriteAllText(Path.Combine(data, "version"), "0.2.0+20261230032434.local.5f0c2a91d7\n");
        Assert.Equal("0.2.0+20261230032434.local.5f0c2a91d7", ProgramVersion.Read(programs));

        // The catalog would refuse this text.
        File.WriteAllText(Path.Combine(data, "version"), new string('1', 65));
        Assert.Equal(release, ProgramVersion.Read(programs));
    }

    /// <returns>The version of the first commit.</returns>
    private async Task<string> BeginAsync()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/git") && File.Exists("/usr/bin/dpkg"), "needs git and dpkg");
        await _tree.CreateAsync();
        await _tree.RunAsync("git init --quiet tree");
        return await CommitAsync("2027-01-02T03:04:05Z");
    }

    private Task<string> CommitAsync(string time) => _tree.RunAsync($"""
        git -C tree add --all
        GIT_COMMITTER_DATE={time} git -C tree -c user.name=test -c user.email=test@localhost commit --quiet --allow-empty --message=test
        {Version}
        """);
}
