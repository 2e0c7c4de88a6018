using Kcore.Daemon.Hosting;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

public sealed class SettingsReferenceTests
{
    /// <summary>Users choose the keys of this section, so no property declares it.</summary>
    private static readonly DaemonSetting Storage = new(
        StorageNames.Section, "NAME", null,
        new SettingAttribute("A [directory for data disks](../guide/disks.md). `NAME` is your choice: up to 30 letters, digits and `-`"));

    [Fact]
    public void The_page_lists_each_setting() => Assert.Null(new ReferencePage("settings").DifferenceFromGenerated(
        DaemonSetting.All.Append(Storage).GroupBy(HeadingOf, StringComparer.Ordinal).SelectMany(Section)));

    [Fact]
    public void The_manual_page_and_the_shipped_file_name_each_flag()
    {
        string manual = Repository.Read("packaging/man/kcored.8").Replace("\\-", "-", StringComparison.Ordinal);
        string shipped = Repository.Read("packaging/config/kcored.yaml");

        Assert.All(DaemonSetting.All.Where(setting => setting.Declared.Flag is not null), setting =>
        {
            Assert.Contains(setting.Declared.Flag!, manual, StringComparison.Ordinal);
            Assert.Contains($"{VariableOf(setting)}, {setting.Declared.Flag}\n", shipped, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void The_help_of_a_flag_is_its_meaning_without_markup()
    {
        var declared = new SettingAttribute("Members of [the cluster](a.md#b): `HOST[:PORT]`") { Otherwise = "[those found](a.md)" };

        Assert.Equal("Members of the cluster: HOST[:PORT] (default: those found)", new DaemonSetting("A", "B", null, declared).Help);
    }

    private static string HeadingOf(DaemonSetting setting) => setting.Section switch
    {
        MembershipOptions.Section => ClusterOptions.Section,
        DataplaneOptions.Section => "Networks",
        VmOptions.Section or StorageNames.Section => "VMs and storage",
        _ => setting.Section,
    };

    private static IEnumerable<string> Section(IGrouping<string, DaemonSetting> settings) =>
        [$"## {settings.Key}", "", .. ReferencePage.Table(["File", "Variable", "Flag", "Default", "Meaning"], settings.Select(Row)), ""];

    private static IReadOnlyList<string> Row(DaemonSetting setting) =>
    [
        $"`{SettingName.Camel(setting.Section)}: {(setting == Storage ? setting.Name : SettingName.Camel(setting.Name))}`",
        $"`{VariableOf(setting)}`",
        setting.Declared.Flag is null ? "none" : $"`{setting.Declared.Flag}`",
        setting.Default,
        setting.Declared.Meaning,
    ];

    private static string VariableOf(DaemonSetting setting) => $"KCORE_{setting.Section}__{setting.Name}".ToUpperInvariant();
}
