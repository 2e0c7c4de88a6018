using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Ctl.Tests.Packaging;

/// <summary>The script that adds Kcore's rules to the AppArmor profile of swtpm.</summary>
public sealed class SwtpmRulesTests : IDisposable
{
    private const string Line = "include if exists \"/usr/share/kcore/apparmor/swtpm\"\n";

    private readonly string _directory = Directory.CreateTempSubdirectory("apparmor").FullName;

    private string Additions => Path.Combine(_directory, "local/usr.bin.swtpm");

    [Theory]
    [InlineData(null, "")]
    [InlineData("/srv/tpm/** rwk,\n", "/srv/tpm/** rwk,\n")]
    [InlineData("# no newline", "# no newline\n")]
    public async Task One_line_is_added_and_removed_beside_the_rules_of_the_administrator(string? before, string kept)
    {
        await File.WriteAllTextAsync(Path.Combine(_directory, "usr.bin.swtpm"), "");
        if (before is not null)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Additions)!);
            await File.WriteAllTextAsync(Additions, before);
        }

        Assert.Equal("loaded\n", await RunAsync("add"));
        await RunAsync("add");
        Assert.Equal(kept + Line, await File.ReadAllTextAsync(Additions));

        // Running VMs still need the rules.
        Assert.Equal("", await RunAsync("remove"));
        Assert.Equal(kept, await File.ReadAllTextAsync(Additions));
    }

    [Fact]
    public async Task A_host_without_the_profile_is_not_changed()
    {
        Assert.Equal("", await RunAsync("add") + await RunAsync("remove"));
        Assert.False(Directory.Exists(Path.GetDirectoryName(Additions)));
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private async Task<string> RunAsync(string verb)
    {
        Executable.Write(Path.Combine(_directory, "aa-enabled"), "#!/bin/sh");
        Executable.Write(Path.Combine(_directory, "apparmor_parser"), "#!/bin/sh\necho loaded");
        var variables = new Dictionary<string, string>(StringComparer.Ordinal) { ["PATH"] = $"{_directory}:/usr/bin:/bin" };
        string script = Path.Combine(Repository.Root, "packaging/apparmor/swtpm-rules");
        return (await Command.RunAsync(script, [verb, _directory], variables)).OrThrow().Stdout;
    }
}
