using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using Kcore.Daemon.Hosting;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

public sealed partial class SettingsReferenceTests
{
    private static readonly ReferencePage Page = new("settings");

    /// <summary>The settings of all sections with fixed keys. The default is null if the daemon chooses the value when it starts.</summary>
    private static readonly (string Section, string Key, object? Default)[] Settings =
    [
        .. from type in typeof(DaemonOptions).GetProperties().Select(property => property.PropertyType)
           let section = (string?)type.GetField(nameof(NodeOptions.Section))?.GetValue(null)
           where section is not null
           from property in type.GetProperties(BindingFlags.Public | BindingFlags.Instance)
           select (section, property.Name, property.GetValue(Activator.CreateInstance(type))),
    ];

    [Fact]
    public async Task The_page_lists_each_setting_with_its_variable_and_flag()
    {
        Dictionary<string, string> flags = await FlagsAsync();
        IEnumerable<string> settings =
            from setting in Settings.Append((Section: StorageNames.Section, Key: "NAME", Default: null))
            let variable = $"KCORE_{setting.Section}__{setting.Key}".ToUpperInvariant()
            let flag = flags.GetValueOrDefault($"{setting.Section}:{setting.Key}")
            select $"{NameOf(setting.Section, setting.Key)} `{variable}` {(flag is null ? "none" : $"`{flag}`")}";
        string? difference = Page.Difference(settings, Page.Rows("File").Select(row => string.Join(' ', row.Take(3))));

        Assert.True(difference is null, difference);
    }

    [Fact]
    public void The_page_has_the_fixed_defaults()
    {
        var listed = Page.Rows("File").ToDictionary(row => row[0], row => row[3], StringComparer.Ordinal);

        Assert.All(Settings.Where(setting => setting.Default is not null), setting => Assert.Equal(
            $"`{Convert.ToString(setting.Default, CultureInfo.InvariantCulture)}`", listed[NameOf(setting.Section, setting.Key)], ignoreCase: true));
    }

    private static string NameOf(string section, string key) => $"`{SettingName.Camel(section)}: {(key == "NAME" ? key : SettingName.Camel(key))}`";

    /// <summary>Passes each flag of the source to the parser, and returns the flags by the setting that they change.</summary>
    private static async Task<Dictionary<string, string>> FlagsAsync()
    {
        var flags = new Dictionary<string, string>(StringComparer.Ordinal);
        string source = Repository.Read("Kcore.Daemon/Hosting/CommandLine.cs").Split("Command BuildRecover(")[0];
        foreach (string flag in Flag().Matches(source).Select(match => match.Value))
        {
            int code = await CommandLine.InvokeAsync(
                [flag, "true"],
                (_, values, _) =>
                {
                    values.Keys.ToList().ForEach(key => flags.Add(key, flag));
                    return Task.FromResult(0);
                },
                (_, _, _) => 1,
                (_, _) => Task.FromResult(1));
            Assert.Equal(0, code);
        }

        return flags;
    }

    [GeneratedRegex("""(?<=\(")--[a-z-]+(?=")""", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Flag();
}
