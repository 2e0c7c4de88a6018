using Kcore.TestKit;

namespace Kcore.SystemTests.Ui;

/// <summary>A screen and a theme in which the web UI is shown.</summary>
internal sealed record Appearance(int Width, bool IsDark)
{
    private const string AxeFile = "Kcore.Web/node_modules/axe-core/axe.min.js";

    public static Appearance Desktop { get; } = new(1280, IsDark: false);

    public static Appearance DarkPhone { get; } = new(390, IsDark: true);

    /// <summary>Set <c>KCORE_TEST_PICTURES</c> to a directory to keep pictures.</summary>
    private static string? Pictures => Environment.GetEnvironmentVariable("KCORE_TEST_PICTURES") is { Length: > 0 } directory ? directory : null;

    /// <summary>Changes screen and theme, waits until the page has followed, and keeps a picture.</summary>
    public void Show(Browser page, string name)
    {
        page.Driver.ExecuteCdpCommand(
            "Emulation.setDeviceMetricsOverride",
            new Dictionary<string, object?> { ["width"] = Width, ["height"] = 900, ["deviceScaleFactor"] = 1, ["mobile"] = false });
        page.Driver.ExecuteCdpCommand("Emulation.setEmulatedMedia", new Dictionary<string, object?>
        {
            ["features"] = new[] { new Dictionary<string, object> { ["name"] = "prefers-color-scheme", ["value"] = IsDark ? "dark" : "light" } },
        });

        // Charts follow the width one frame later. A transition would show colours that are neither theme's.
        page.Run("""
            const frame = () => new Promise(requestAnimationFrame);
            const ending = () => document.getAnimations().filter(a => a.effect.getTiming().iterations < Infinity);
            return frame().then(frame).then(() => ending().forEach(animation => animation.finish()));
            """);
        if (Pictures is { } directory)
        {
            string file = $"{name.Replace('/', '-').Replace(' ', '-')}-{Width}{(IsDark ? "-dark" : "")}.png";
            page.Driver.GetScreenshot().SaveAsFile(Path.Combine(directory, file));
        }
    }

    /// <summary>Returns what is wider than the screen, and what axe-core finds: parts that some people cannot see or use.</summary>
    public async Task<IEnumerable<string>> FaultsAsync(Browser page, string name)
    {
        Show(page, name);
        if (page.Run("return 'axe' in window") is false)
        {
            string path = Path.Combine(Repository.Root, AxeFile);
            Assert.SkipUnless(File.Exists(path), "needs axe-core (./dev build installs it)");
            page.Driver.ExecuteScript(await File.ReadAllTextAsync(path));
        }

        var found = (IReadOnlyCollection<object>)page.Run("""
            const wide = all('html, dialog[open], dialog[open] .dialog-body').filter(e => e.scrollWidth > e.clientWidth);
            return axe.run(document, { resultTypes: ['violations'], preload: false }).then(({ violations }) => [
              ...wide.map(e => `${e.className || e.localName} scrolls sideways: ${e.scrollWidth} of ${e.clientWidth} pixels`),
              ...violations.map(({ id, nodes: [node] }) => `${id}: ${node.html.slice(0, 150)} ${node.failureSummary.replace(/\s+/g, ' ')}`),
            ]);
            """)!;
        return found.Select(fault => $"{name}, {Width} pixels, {(IsDark ? "dark" : "light")}: {fault}");
    }
}
