using System.Reflection;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The folders of kctl, of Kcore.Transfers and of the provider have a fixed order. A folder may use only those before it.</summary>
public sealed class FolderTests
{
    /// <summary>The empty name is the project's own folder. Program.cs of kctl has no namespace, and may use all folders.</summary>
    private static readonly Dictionary<string, string[]> BottomToTop = new(StringComparer.Ordinal)
    {
        ["Kcore.Ctl"] = ["", "Output", "Consoles", "Ui", "Upgrades", "ClusterTests", "Commands", "Containers", "Cni", "Docker"],
        ["Kcore.Transfers"] =
        [
            "", "Formats", "Programs", "Shares", "Disks", "Manifests", "Store", "Offsite", "Clones", "Imports", "Backups", "Restores",
            "Files",
        ],
        ["Kcore.Tofu"] = ["Schemas", "Codecs", "Planning", "Resources", "Resources.Vms", "Plugin.Wire", "Plugin", ""],
    };

    public static TheoryData<string> Projects => [.. BottomToTop.Keys];

    [Theory]
    [MemberData(nameof(Projects))]
    public void Every_folder_has_its_place_in_the_order(string project) => Assert.Equal(
        BottomToTop[project].Order(StringComparer.Ordinal),
        TypesOf(project).Select(type => FolderOf(project, type.Namespace)).Distinct().Order(StringComparer.Ordinal));

    [Theory]
    [MemberData(nameof(Projects))]
    public void Code_uses_only_folders_below_its_own(string project) => Assert.Empty(
        from type in TypesOf(project)
        from used in TypeReferences.Of(type)
        where IsAbove(project, used.Namespace, type.Namespace)
        select $"{type.FullName} uses {used.FullName}");

    // The compiled code does not show where a constant comes from.
    [Theory]
    [MemberData(nameof(Projects))]
    public void Sources_import_only_folders_below_their_own(string project) => Assert.Empty(
        from path in Repository.Sources(project)
        where path != "Kcore.Ctl/Program.cs"
        from line in Repository.Read(path).Split('\n')
        where line.Split(' ', ';') is ["using", var import, ""] && IsAbove(project, import, Path.GetDirectoryName(path)!.Replace('/', '.'))
        select $"{path}: {line}");

    private static IEnumerable<Type> TypesOf(string project) =>
        Assembly.Load(project switch { "Kcore.Ctl" => "kctl", "Kcore.Tofu" => "terraform-provider-kcore", _ => project })
            .GetTypes().Where(type => FolderOf(project, type.Namespace) is not null);

    private static bool IsAbove(string project, string? used, string? user) =>
        Array.IndexOf(BottomToTop[project], FolderOf(project, used)) > Array.IndexOf(BottomToTop[project], FolderOf(project, user));

    /// <summary>The commands of kctl have a folder for each noun, and are one layer.</summary>
    private static string? FolderOf(string project, string? name) => name switch
    {
        null => null,
        _ when name.StartsWith($"{project}.Commands.", StringComparison.Ordinal) => "Commands",
        _ => name.StartsWith(project, StringComparison.Ordinal) ? name[project.Length..].TrimStart('.') : null,
    };
}
