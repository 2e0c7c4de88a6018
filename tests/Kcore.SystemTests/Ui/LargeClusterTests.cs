namespace Kcore.SystemTests.Ui;

/// <summary>The web UI with made-up data for 500 nodes and 5,000 guests.</summary>
public sealed class LargeClusterTests(ITestOutputHelper output) : PageTest
{
    /// <summary>Measures the longest time between two frames of ten seconds.</summary>
    private const string LongestPause = """
        return new Promise(done => {
          let last = performance.now(), longest = 0;
          const end = last + 10000;
          const frame = now => { longest = Math.max(longest, now - last); last = now; now < end ? requestAnimationFrame(frame) : done(Math.round(longest)); };
          requestAnimationFrame(frame);
        });
        """;

    /// <summary>Adds up the compressed sizes of the files that the browser has loaded, without the answers of the daemon.</summary>
    private const string LoadedBytes = """
        return document.fonts.ready.then(() => [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')]
          .filter(file => !file.name.includes('/v1/')).reduce((sum, file) => sum + file.encodedBodySize, 0));
        """;

    [Trait("Category", "slow")]
    [Fact]
    public async Task Five_thousand_guests_are_shown_by_a_page_of_at_most_250_KiB()
    {
        await OpenAsync("overview", cluster => MadeUpData.Large(cluster, 500, 10));
        await Page.SeesAsync("499 of 500", "#counts");
        await Page.UntilAsync("the first view is marked", "return performance.getEntriesByName('first-view').length > 0");
        long bytes = (long)Page.Run(LoadedBytes)!;
        object? milliseconds = Page.Run("return Math.round(performance.getEntriesByName('first-view')[0].startTime)");
        output.WriteLine($"first view after {milliseconds} ms, with {bytes >> 10} KiB");
        Assert.InRange(bytes, 10 << 10, 250 << 10);
        Assert.Equal(true, Page.Run("return performance.getEntriesByType('resource').every(file => new URL(file.name).origin === location.origin)"));
        output.WriteLine($"longest pause during updates: {Page.Run(LongestPause)} ms");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(Page, "large overview"));

        foreach (string view in (string[])["nodes", "map", "nics", "backups", "vms"])
        {
            await Page.GoAsync(view);
            Appearance.Desktop.Show(Page, $"large {view}");
        }

        await Page.SeesAsync("Show more of 5000");
        await Page.PressAsync("Filter");
        Page.Type("vm-123-04");
        await Page.SeesAsync("vm-123-04", "tbody tr:only-child");

        // A double click opens one dialog, which does not stay open over another view.
        Page.Run("const create = all('main button').find(button => textOf(button) === 'Create VM'); create.click(); create.click();");
        await Page.FindsAsync("dialog");
        Assert.Equal(1L, Page.Run("return all('dialog').length"));
        await Page.GoAsync("overview");
        await Page.FindsAsync("body:not(:has(dialog))");
        Page.AssertNoErrors();
    }
}
