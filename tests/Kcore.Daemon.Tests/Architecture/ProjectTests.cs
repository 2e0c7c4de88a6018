using System.Diagnostics;
using System.Reflection;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Kcore.TestKit;
using Kcore.Transfers.Programs;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Rules for the whole repository.</summary>
public sealed partial class ProjectTests
{
    private const int MaxLines = 500;

    private static readonly string[] Vague = ["Manager", "Helper", "Util", "Common"];

    public static TheoryData<string, string[]> Arrows => new()
    {
        { "Kcore.Contracts", [] },
        { "Kcore.Gossip", [] },
        { "Kcore.Raft", [] },
        { "Kcore.Netlink", [] },
        { "Kcore.Client", ["Kcore.Contracts"] },
        { "Kcore.Web", ["Kcore.Contracts"] },
        { "Kcore.Transfers", ["Kcore.Client"] },
        { "Kcore.Tofu", ["Kcore.Client"] },
        { "Kcore.Ctl", ["Kcore.Transfers", "Kcore.Web"] },
        { "Kcore.Daemon", ["Kcore.Gossip", "Kcore.Netlink", "Kcore.Raft", "Kcore.Transfers", "Kcore.Web"] },
    };

    [Theory]
    [MemberData(nameof(Arrows))]
    public void A_project_refers_to_those_the_design_draws_an_arrow_to_and_no_others(string project, string[] to) => Assert.Equal(
        to,
        Elements(project, "ProjectReference").Select(r => Path.GetFileNameWithoutExtension(r.Attribute("Include")!.Value)).Order(StringComparer.Ordinal));

    [Fact]
    public void Every_project_beside_the_known_ones_would_be_noticed() => Assert.Equal(
        Repository.Projects,
        Directory.EnumerateFiles(Repository.Root, "Kcore.*.csproj", SearchOption.AllDirectories)
            .Where(p => Path.GetRelativePath(Repository.Root, p).Split('/') is [var folder, _] && folder == Path.GetFileNameWithoutExtension(p))
            .Select(p => Path.GetFileNameWithoutExtension(p))
            .Order(StringComparer.Ordinal));

    [Fact]
    public void Only_the_kernel_project_may_be_unsafe() =>
        Assert.Equal(["Kcore.Netlink"], Repository.Projects.Where(p => Elements(p, "AllowUnsafeBlocks").Any(e => e.Value == "true")));

    [Fact]
    public void The_pure_projects_are_held_to_it() =>
        Assert.Equal(["Kcore.Gossip", "Kcore.Raft"], Repository.Projects.Where(p => Elements(p, "KcorePure").Any(e => e.Value == "true")));

    [Fact]
    public void The_pure_projects_use_no_packages_but_those_that_only_compute() =>
        Assert.All(["Kcore.Gossip", "Kcore.Raft", "Kcore.Contracts"], project => Assert.Empty(
        Elements(project, "PackageReference").Select(e => e.Attribute("Include")!.Value).Except(["MessagePack", "YamlDotNet"])));

    [Fact]
    public void Only_one_type_starts_programs() => Assert.Equal(
        [typeof(ProgramPath)],
        Repository.Projects.SelectMany(project => Assembly.Load(Elements(project, "AssemblyName").SingleOrDefault()?.Value ?? project).GetTypes())
            .Where(type => TypeReferences.MembersOf(type).Any(member => member.DeclaringType == typeof(Process) && member.Name == nameof(Process.Start))));

    /// <summary><see cref="DirectoryId"/> changes only a draft of its own, outside the folders of VMs.</summary>
    [Fact]
    public void Only_one_type_renames_and_deletes_in_a_directory_of_backups()
    {
        static bool RenamesOrDeletes(MemberInfo member) =>
            member.DeclaringType?.Namespace == "System.IO" && member.Name is "Move" or "MoveTo" or "Replace" or "Delete";

        IEnumerable<string> types = typeof(BackupFiles).Assembly.GetTypes()
            .Where(type => type.Namespace is "Kcore.Transfers.Store" or "Kcore.Transfers.Backups" or "Kcore.Transfers.Restores")
            .Where(type => TypeReferences.MembersOf(type).Any(RenamesOrDeletes))
            .Select(type => type.Name);
        Assert.Equal([nameof(DirectoryId), nameof(LinuxFileOperations)], types.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_type_is_named_after_the_one_thing_it_is() => Assert.Empty(
        from project in Repository.Projects
        from path in Repository.Sources(project)
        from Match type in TypeName().Matches(Repository.Read(path))
        where Vague.Any(type.Groups["name"].Value.Contains)
        select $"{path}: {type.Groups["name"].Value}");

    [Fact]
    public void No_source_is_longer_than_a_reader_can_hold() => Assert.Empty(
        from project in Repository.Projects
        from path in Repository.Sources(project)
        let lines = File.ReadLines(Path.Combine(Repository.Root, path)).Count()
        where lines > MaxLines
        select $"{path}: {lines} lines");

    private static IEnumerable<XElement> Elements(string project, string name) =>
        XDocument.Load(Path.Combine(Repository.Root, project, project + ".csproj")).Descendants(name);

    [GeneratedRegex(@"\b(class|struct|interface|enum|record) (?<name>[A-Z]\w*)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex TypeName();
}
