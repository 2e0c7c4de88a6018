using System.Text;
using OpenQA.Selenium;

namespace Kcore.SystemTests.Ui;

/// <summary>The serial console of the web UI.</summary>
public sealed class TerminalTests : PageTest
{
    /// <summary>
    /// <c>Screens/*.session</c> is what vim 9.0 and less 590 wrote to a terminal of 80 columns and 24 lines while a file was edited and searched.
    /// <c>Screens/*.screen</c> is what tmux 3.3a made of it.
    /// </summary>
    [Trait("Category", "slow")]
    [Fact]
    public async Task Programs_that_use_the_whole_screen_look_as_in_another_terminal()
    {
        await OpenAsync("vms");
        foreach (string program in (string[])["vim", "less"])
        {
            Cluster.ConsoleOutput = Read(program + ".session");
            await Page.GoAsync($"console/{program}");
            await Page.UntilAsync(
                $"the console has the screen of {program}",
                @"return all('.xterm-rows > div').map(row => row.textContent.replaceAll('\xa0', ' ').trimEnd()).join('\n').trimEnd() === arguments[0]",
                Encoding.UTF8.GetString(Read(program + ".screen")).TrimEnd());
        }
    }

    [Fact]
    public async Task The_console_copies_and_pastes_and_takes_the_characters_of_all_keyboards()
    {
        await OpenAsync("console/web-01");
        await Page.SeesAsync("login:", ".xterm-rows");
        Page.Type("@|[{\\}]~€");
        await Page.SeesAsync("login: @|[{\\}]~€", ".xterm-rows");

        // A browser with a window lets each page write to the clipboard. The headless one does not.
        Page.Driver.ExecuteCdpCommand(
            "Browser.grantPermissions", new Dictionary<string, object?> { ["permissions"] = (string[])["clipboardSanitizedWrite", "clipboardReadWrite"] });

        // A double click selects the first word.
        Page.Run("""
            const screen = all('.xterm-screen')[0], { left, top } = screen.getBoundingClientRect();
            const click = { bubbles: true, detail: 2, clientX: left + 9, clientY: top + 5 };
            for (const type of ['mousedown', 'mouseup']) screen.dispatchEvent(new MouseEvent(type, click));
            """);
        Page.Type(Keys.Control + Keys.Shift + "c" + Keys.Null);
        await Page.UntilAsync("the word is copied", "return navigator.clipboard.readText().then(text => text.startsWith('login'))");
        Page.Type(Keys.Control + "v" + Keys.Null);
        await Page.SeesAsync("€login", ".xterm-rows");

        await Page.PressAsync("Fill the window");
        await Page.SeesAsync("stty cols", ".xterm-rows");
        Page.AssertNoErrors();
    }

    private static byte[] Read(string name)
    {
        using Stream file = typeof(TerminalTests).Assembly.GetManifestResourceStream($"Kcore.SystemTests.Ui.Screens.{name}")!;
        using MemoryStream all = new();
        file.CopyTo(all);
        return all.ToArray();
    }
}
