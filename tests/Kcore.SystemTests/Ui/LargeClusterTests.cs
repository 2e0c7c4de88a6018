using Kcore.TestKit;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Ui;

/// <summary>The page with made-up data for 500 hosts with 5,000 guests, one of them with a name that tries to run a script.</summary>
public sealed class LargeClusterTests(ITestOutputHelper output)
{
    [SkippableFact]
    public async Task Five_thousand_guests_are_shown_and_names_stay_text()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(500, 10);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        await browser.SeesAsync("499 of 500");
        output.WriteLine($"first view after {browser.Run("return Math.round(performance.getEntriesByName('first-view')[0].startTime)")} ms");
        await browser.SeesAsync(MadeUpCluster.Hostile);
        await Until.SeenAsync(Browser.Patience, "figures of all hosts", () =>
            Task.FromResult(browser.Text().Contains("GiB free", StringComparison.Ordinal) ? null : browser.Text()));

        // While the data is read again and again, the page stays usable.
        output.WriteLine($"longest pause during updates: {browser.Run(LongestPause)} ms");
        browser.Go("vms");
        await browser.SeesAsync("5000");
        browser.Click("#vms-filter");
        browser.Driver.SwitchTo().ActiveElement().SendKeys("vm-123-04");
        await browser.SeesAsync("1 of 5000");
        await browser.FitsAsync(1280, "large-vms");

        // The filter survives a reload. A double click opens one dialog, which does not stay open over another page.
        browser.Driver.Navigate().Refresh();
        await browser.SeesAsync("1 of 5000");
        browser.Run("const create = document.querySelector('#create'); create.click(); create.click();");
        await browser.FindsAsync("dialog");
        Assert.Equal(1L, browser.Run("return document.querySelectorAll('dialog').length"));
        browser.Go("overview");
        await browser.SeesAsync("Recent events");
        await browser.FindsAsync("body:not(:has(dialog))");
        await browser.FitsAsync(1280, "large-overview");
        Assert.DoesNotContain("run", browser.Driver.Title, StringComparison.Ordinal);
        Assert.Equal(0L, browser.Run("return document.querySelectorAll('main script, main img').length"));
        Assert.Empty(browser.Errors());
    }

    /// <summary>Measures the longest time between two frames of ten seconds.</summary>
    private const string LongestPause = """
        return new Promise(done => {
          let last = performance.now(), longest = 0;
          const end = last + 10000;
          const frame = now => { longest = Math.max(longest, now - last); last = now; now < end ? requestAnimationFrame(frame) : done(Math.round(longest)); };
          requestAnimationFrame(frame);
        });
        """;
}
