using System.Reflection;
using System.Text.RegularExpressions;
using Kcore.Daemon.Hosting;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The modules of the daemon have a fixed order. A module may use only the modules below it.</summary>
public sealed partial class ModuleTests
{
    private const string Daemon = "Kcore.Daemon";

    /// <summary>All modules, in the order of their dependencies. A module may use the modules before it. The last module connects the others.</summary>
    private static readonly string[] BottomToTop =
    [
        "Findings", "Reconciliation", "Persistence", "Events", "Programs", "Platform", "Hosting", "Cluster", "Catalog", "Consensus",
        "Attachments", "Dataplane", "Nics", "Dhcp", "Tasks", "Vms", "Accounts", "Requests", "Peers", "Operations", "Api", "Composition",
    ];

    private static readonly Assembly Assembly = typeof(DaemonOptions).Assembly;

    [Fact]
    public void Code_uses_only_modules_below_its_own() => Assert.Empty(
        from type in Assembly.GetTypes()
        let module = ModuleOf(type.Namespace)
        where module is not null
        from used in TypeReferences.Of(type)
        let other = ModuleOf(used.Namespace)
        where IsForbidden(module, other)
        select $"{type.FullName} ({module}) uses {used.FullName} ({other})");

    // The compiled code does not show where a constant comes from, so this test checks the source text.
    [Fact]
    public void Sources_import_only_modules_below_their_own() => Assert.Empty(
        from path in Repository.Sources(Daemon)
        where path.Split('/') is { Length: > 2 }
        let module = path.Split('/')[1]
        from Match import in Import().Matches(Repository.Read(path))
        let other = import.Groups["module"].Value
        where IsForbidden(module, other)
        select $"{path}: {import.Value}");

    [Fact]
    public void Every_module_has_its_place_in_the_order() => Assert.Empty(
        Assembly.GetTypes().Select(t => ModuleOf(t.Namespace)).OfType<string>().Distinct().Except(BottomToTop));

    [Fact]
    public void A_source_lies_in_the_module_its_namespace_says() => Assert.Empty(
        from path in Repository.Sources(Daemon)
        let folder = Path.GetDirectoryName(path)!.Replace('/', '.')
        where Namespace().Match(Repository.Read(path)) is { Success: true } found && found.Groups["name"].Value != folder
        select path);

    [Fact]
    public void The_scan_sees_what_code_uses()
    {
        // The last module uses all of these modules, so this test fails if the scan misses references.
        HashSet<string?> used = [.. Assembly.GetTypes().Where(t => ModuleOf(t.Namespace) == "Composition").SelectMany(TypeReferences.Of).Select(t => ModuleOf(t.Namespace))];

        Assert.Superset(new HashSet<string?> { "Programs", "Persistence", "Hosting", "Cluster", "Catalog", "Consensus", "Attachments", "Dataplane", "Nics", "Api" }, used);
    }

    private static bool IsForbidden(string? module, string? other) =>
        module is not null && other is not null && module != other && Array.IndexOf(BottomToTop, other) >= Array.IndexOf(BottomToTop, module);

    private static string? ModuleOf(string? name) =>
        name?.StartsWith(Daemon + ".", StringComparison.Ordinal) == true ? name[(Daemon.Length + 1)..].Split('.')[0] : null;

    [GeneratedRegex(@"Kcore\.Daemon\.(?<module>[A-Z]\w*)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Import();

    [GeneratedRegex(@"^namespace (?<name>[\w.]+);", RegexOptions.Multiline | RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Namespace();
}
