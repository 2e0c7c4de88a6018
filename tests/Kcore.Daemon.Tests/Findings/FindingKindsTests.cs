using System.Reflection;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Tests.Architecture;

namespace Kcore.Daemon.Tests.Findings;

public sealed class FindingKindsTests
{
    /// <summary>The members that the code of each class uses, including that of its lambdas and iterators.</summary>
    private static readonly ILookup<Type, MemberInfo> Used = typeof(Finding).Assembly.GetTypes()
        .SelectMany(TypeReferences.MembersOf, (type, member) => (Class: Outermost(type), Member: member))
        .ToLookup(use => use.Class, use => use.Member);

    /// <summary>A class raises the kinds that it names if it also creates findings. One that only compares does not.</summary>
    [Fact]
    public void Each_kind_is_raised()
    {
        IEnumerable<FindingKind> raised =
            from members in Used
            where members.Any(IsFactory)
            from field in members.OfType<FieldInfo>()
            where field.DeclaringType == typeof(FindingKinds) && field.IsPublic
            select (FindingKind)field.GetValue(null)!;

        // This kind exists only in the catalog, where it stands for the findings that have no slot.
        Assert.Equal([FindingKinds.TooMany], FindingKinds.All.Except(raised));
    }

    [Fact]
    public void Only_the_findings_of_other_nodes_are_created_without_a_kind() => Assert.Equal(
        ["FindingKind", "RemoteFindings"],
        Used.Where(members => members.Key != typeof(Finding))
            .Where(members => members.OfType<ConstructorInfo>().Any(c => c.DeclaringType == typeof(Finding)))
            .Select(members => members.Key.Name).Order(StringComparer.Ordinal));

    [Fact]
    public void Each_field_is_declared_with_a_rank_of_its_own()
    {
        Assert.Equal(typeof(FindingKinds).GetFields().Count(field => field.FieldType == typeof(FindingKind)), FindingKinds.All.Count());
        Assert.Distinct(FindingKinds.All.Select(kind => kind.Rank));
    }

    [Fact]
    public void Each_kind_has_a_short_title_without_a_command() => Assert.All(
        FindingKinds.All,
        kind => Assert.Matches("^(?!.*(kctl|kcored|--))([A-Za-z6' :]|{(nodes|peers|ends|is|name)}){1,60}$", kind.Title));

    [Fact]
    public void A_finding_has_the_key_the_severity_and_the_nature_of_its_kind()
    {
        Finding crash = FindingKinds.VmCrashed.For("db", "VM db has crashed");

        Assert.Equal(new FindingKey("vms", "crashed", "vm/db"), crash.Key);
        Assert.Equal((Severity.Warning, FindingNature.Event), (crash.Severity, crash.Nature));
        Assert.Equal("", FindingKinds.StorageNearlyFull.KeyOf(null).Object);
    }

    [Fact]
    public void A_problem_that_is_found_again_is_the_same_finding()
    {
        static Finding Found(string node) => FindingKinds.VlanSilent.For("lan", "no answer").WithNodes(node) with { Vms = ["db"] };

        Assert.Single(new HashSet<Finding> { Found("node-a"), Found("node-a") });
        Assert.NotEqual(Found("node-a"), Found("node-b"));
        Assert.NotEqual(Found("node-a"), Found("node-a") with { Vms = ["web"] });
    }

    private static bool IsFactory(MemberInfo member) =>
        member is MethodInfo method && method.DeclaringType == typeof(FindingKind) && method.ReturnType == typeof(Finding);

    private static Type Outermost(Type type) => type.DeclaringType is null ? type : Outermost(type.DeclaringType);
}
