using Kcore.Contracts;
using OpenQA.Selenium;

namespace Kcore.SystemTests.Ui;

/// <summary>No view and no dialog has an obstacle that axe-core finds, scrolls sideways, or causes an error in the browser.</summary>
public sealed class AppearanceTests : PageTest
{
    internal static readonly string[] Lists =
    [
        "overview", "vms", "networks", "groups", "ports", "nics", "images", "disks", "backups", "nodes", "nodes/node-a", "map", "doctor", "tasks", "events",
        "timeline", "trace", "space", "users", "tokens", "alerts", "cluster",
    ];

    internal static readonly string[] Objects =
    [
        "vms/web-01", "vms/web-01/hardware", "vms/web-01/network", "vms/web-01/firewall", "vms/web-01/snapshots", "vms/web-01/backups", "vms/web-01/activity",
        "networks/private", "groups/db",
    ];

    /// <summary>Each has a view, and the buttons that open a dialog there.</summary>
    private static readonly string[][] _dialogs =
    [
        ["vms", "Create VM"], ["vms", "Import VM"], ["vms", "Search VMs, addresses, actions"], ["vms/web-01", "More actions", "Live migration…"],
        ["vms/web-01", "More actions", "Delete…"], ["vms/web-01", "Forward a port"], ["vms/web-01/hardware", "Change the hardware"],
        ["networks", "Create network"], ["groups", "Create firewall group"], ["nodes/node-b", "Maintenance mode…"], ["nodes", "Add node"],
        ["backups", "Add schedule"], ["backups", "Restore web-01"], ["users", "Add user"], ["alerts", "Add alert"],
    ];

    private readonly List<string> _faults = [];

    private Appearance _appearance = Appearance.Desktop;

    [Theory]
    [InlineData("data", false)]
    public async Task On_a_light_desktop_or_a_dark_phone(string state, bool isPhone)
    {
        _appearance = isPhone ? Appearance.DarkPhone : Appearance.Desktop;
        await (state switch { "data" => WithDataAsync(), "empty" => EmptyAsync(), _ => WithErrorsAsync() });
        Assert.True(_faults.Count == 0, string.Join('\n', _faults));
        Page.AssertNoErrors();
    }

    [Trait("Category", "slow")]
    [Theory]
    [InlineData("data", true)]
    [InlineData("error", false)]
    [InlineData("error", true)]
    [InlineData("empty", false)]
    [InlineData("empty", true)]
    public Task In_the_other_combinations(string state, bool isPhone) => On_a_light_desktop_or_a_dark_phone(state, isPhone);

    [Trait("Category", "slow")]
    [Fact]
    public async Task Long_names_fit_both_screens_in_both_themes()
    {
        static string Long(string name) => $"{name}-of-the-accounting-department-in-the-branch-office";
        await OpenAsync("overview", cluster =>
        {
            MadeUpData.Office(cluster);
            Array.ForEach(["web-01", "node-b", "nightly"], name => cluster.Replace(name, Long(name)));
        });
        foreach (string view in (string[])["overview", "vms", "networks", "groups", "ports", "backups", "timeline", .. Objects])
        {
            await Page.GoAsync(view.Replace("web-01", Long("web-01"), StringComparison.Ordinal));
            foreach (Appearance appearance in (Appearance[])[new(390, false), Appearance.DarkPhone, new(1280, true), Appearance.Desktop])
            {
                _faults.AddRange(await appearance.FaultsAsync(Page, $"long {view}"));
            }
        }

        Assert.True(_faults.Count == 0, string.Join('\n', _faults));
    }

    [Fact]
    public async Task A_phone_shows_six_VMs_and_the_filters_on_request()
    {
        await OpenAsync("overview");
        await Page.SeesAsync("Recent backup", "#counts");
        Assert.Matches(@"High availability \d+ of \d+ VMs.*Recent backup", Page.Text("#counts"));
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(Page, "counts"));

        await Page.GoAsync("vms");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(Page, "brief rows"));
        await Page.UntilAsync("six VMs fit", "return all('#vms tbody tr')[5].getBoundingClientRect().bottom < innerHeight - 60");
        await Page.PressAsync("Filters and order");
        await Page.UntilAsync("the filters are shown", "return all('#vms select')[0].offsetHeight > 0");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(Page, "filters"));

        await Page.PressAsync("Create VM");
        await Page.FindsAsync("dialog[open] [name=disk]");
        Page.Run("all('dialog [name=disk]')[0].scrollIntoView({ block: 'center' })");
        Appearance.DarkPhone.Show(Page, "size of the disk");
        await Page.UntilAsync("the placeholder ends before the unit", """
            const input = all('dialog [name=disk]')[0], pen = document.createElement('canvas').getContext('2d');
            const style = getComputedStyle(input);
            pen.font = `${style.fontSize} ${style.fontFamily}`;
            return parseFloat(style.paddingLeft) + pen.measureText(input.placeholder).width < input.nextElementSibling.offsetLeft;
            """);
    }

    private async Task WithDataAsync()
    {
        await OpenAsync("overview");
        Cluster.Reply = new JoinTokenReply("secret");
        foreach (string view in (string[])[.. Lists, .. Objects, "console/web-01"])
        {
            await Page.GoAsync(view);
            await CheckAsync($"data {view}");
            Assert.Equal((view, ""), (view, Page.Text("main [role=alert]")));
        }

        foreach (string[] dialog in _dialogs)
        {
            await Page.GoAsync(dialog[0]);
            await Page.PressAsync(dialog[1..]);
            await Page.FindsAsync("dialog[open]:not(:has(.loading))");
            await CheckAsync($"dialog {dialog[^1]}");
            Page.Type(Keys.Escape);
            await Page.FindsAsync("body:not(:has(dialog))");
        }
    }

    private async Task EmptyAsync()
    {
        await OpenAsync("overview", MadeUpData.Empty);
        await Page.SeesAsync("Welcome to Kcore");
        foreach (string view in Lists)
        {
            await Page.GoAsync(view);
            await CheckAsync($"empty {view}");
        }
    }

    /// <summary>A node is dead, and the daemon refuses all but the lists that every view needs.</summary>
    private async Task WithErrorsAsync()
    {
        Problem problem =
            new(ErrorCode.Unavailable, "the cluster has no quorum", ["node node-b does not answer"], Remedy.Run("kctl get cluster"));
        await OpenAsync("overview", cluster =>
        {
            MadeUpData.Outage(cluster);
            cluster.RefuseAllBut(problem, Routes.WhoAmI, Routes.Version, Routes.Status, Routes.Nodes, Routes.Vms, Routes.Networks);
            cluster.Refusal = problem;
        });
        foreach (string view in (string[])[.. Lists, "vms/wiki", "vms/wiki/hardware", "nodes/node-b", "networks/private", "groups/db", "unknown"])
        {
            await Page.GoAsync(view);
            await CheckAsync($"error {view}");
        }

        await Page.GoAsync("vms/web-01");
        await Page.PressAsync("More actions", "Clone…", "Clone");
        await Page.SeesAsync("no quorum", "dialog [role=alert]");
        await CheckAsync("error dialog");
    }

    private async Task CheckAsync(string name) => _faults.AddRange(await _appearance.FaultsAsync(Page, name));
}
