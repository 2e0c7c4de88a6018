using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;

namespace Kcore.Daemon.Hosting;

/// <summary>Describes a property of a class of options for <c>kcored --help</c> and for the manual.</summary>
/// <param name="meaning">Markdown without a final period. Links start from <c>docs/reference</c>.</param>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class SettingAttribute(string meaning) : Attribute
{
    public string Meaning => meaning;

    /// <summary>Null if only the file and the environment have the setting. The flag of a boolean inverts its default.</summary>
    public string? Flag { get; init; }

    /// <summary>What applies if nothing sets the property, as Markdown. Null means nothing.</summary>
    public string? Otherwise { get; init; }
}

/// <summary>A setting of <c>kcored</c>, as its property declares it. The flags, the keys of the file and the manual follow from these.</summary>
/// <param name="Initial">The value of the property if nothing sets it.</param>
internal sealed partial record DaemonSetting(string Section, string Name, object? Initial, SettingAttribute Declared)
{
    public static ImmutableArray<DaemonSetting> All { get; } =
    [
        .. Of<NodeOptions>(NodeOptions.Section),
        .. Of<ClusterOptions>(ClusterOptions.Section),
        .. Of<MembershipOptions>(MembershipOptions.Section),
        .. Of<DataplaneOptions>(DataplaneOptions.Section),
        .. Of<VmOptions>(VmOptions.Section),
    ];

    /// <summary>The key in the configuration.</summary>
    public string Key => $"{Section}:{Name}";

    /// <summary>The default as Markdown.</summary>
    public string Default => Initial switch
    {
        _ when Declared.Otherwise is not null => Declared.Otherwise,
        null => "none",
        bool isOn => isOn ? "`true`" : "`false`",
        _ => string.Create(CultureInfo.InvariantCulture, $"`{Initial}`"),
    };

    /// <summary>The description of the flag, as plain text.</summary>
    public string Help => Markup.Replace(Initial is bool ? Declared.Meaning : $"{Declared.Meaning} (default: {Default})", "");

    /// <summary>Matches the marks of code and of links, and the targets of links.</summary>
    [GeneratedRegex(@"`|\[(?=[^\[\]]*\]\()|\]\([^)]*\)", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex Markup { get; }

    private static IEnumerable<DaemonSetting> Of<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        string section)
        where T : new()
    {
        var untouched = new T();
        return typeof(T).GetProperties().Select(property =>
            new DaemonSetting(section, property.Name, property.GetValue(untouched), DeclarationOf(property)));
    }

    private static SettingAttribute DeclarationOf(PropertyInfo property) =>
        property.GetCustomAttribute<SettingAttribute>() ?? throw new InvalidOperationException($"{property.Name} lacks [Setting]");
}
