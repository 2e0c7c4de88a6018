using System.Collections.Immutable;
using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using OpenQA.Selenium;
using OpenQA.Selenium.Chrome;

namespace Kcore.SystemTests.Ui;

/// <summary>Operates the web UI as a user does: by the texts of its buttons and the names of its fields. Each step waits until it is possible.</summary>
internal sealed class Browser : IAsyncDisposable
{
    /// <summary>Long enough for a machine that is busy with other tests.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    /// <summary>Functions for all scripts. A user can only operate the uppermost menu or dialog.</summary>
    private const string Prelude = """
        const all = (selector, root = document) => [...root.querySelectorAll(selector)];
        const textOf = element => element?.innerText.replace(/\s+/g, ' ').trim() ?? '';
        const front = () => document.querySelector(':popover-open') ?? all('dialog[open]').at(-1) ?? document.body;

        """;

    private static readonly int[] _refusals = [404, 409, 412];

    private readonly ChromeDriver _driver;
    private BackgroundProcess? _server;

    private Browser(ChromeDriver driver, BackgroundProcess? server, string address) => (_driver, _server, Address) = (driver, server, address);

    /// <summary>The first address, with its token.</summary>
    public string Address { get; }

    /// <summary>The first address without the token.</summary>
    public string Page => new Uri(new Uri(Address), ".").AbsoluteUri;

    public ChromeDriver Driver => _driver;

    /// <summary>Starts <c>kctl ui</c>, and opens its address.</summary>
    /// <param name="socket">Socket of the daemon.</param>
    /// <param name="directory">For the log of the command, and the secrets of a page with a port of its own.</param>
    /// <param name="port">0 lets the command choose.</param>
    public static async Task<Browser> OpenAsync(string socket, string directory, int port = 0)
    {
        (BackgroundProcess server, string address) = await ServeAsync(socket, directory, port);
        ChromeDriver driver;
        try
        {
            driver = Chromium.Start(Timeout);
        }
        catch
        {
            await StopAsync(server);
            throw;
        }

        return await new Browser(driver, server, address).EnterAsync();
    }

    /// <summary>Adds a computer to a LAN, and opens a login link there.</summary>
    public static async Task<Browser> OpenInAsync(NodeLan lan, string link)
    {
        string netns = await lan.AddHostAsync("desktop", 100);

        // Chromium cancels its requests when an address appears, as a link-local one does after a second.
        Netns.Sysctl(netns, "net/ipv6/conf/all/disable_ipv6", "1");
        return await OpenInAsync(netns, lan.Directory, link);
    }

    /// <summary>Opens a link in a network namespace.</summary>
    public static async Task<Browser> OpenInAsync(string netns, string directory, string link) =>
        await new Browser(Chromium.Start(Timeout, Chromium.InNamespace(netns, directory)), server: null, link).EnterAsync();

    /// <summary>Opens a link on the loopback address of this machine.</summary>
    public static Task<Browser> OpenLinkAsync(string link) => new Browser(Chromium.Start(Timeout), server: null, link).EnterAsync();

    /// <summary>Lets <c>kctl ui</c> end in an orderly way, as after Ctrl-C, and starts it again.</summary>
    public async Task RestartServerAsync(string socket, string directory, int port)
    {
        _server!.Signal(Signal.Terminate);
        Assert.Equal(0, await _server.WaitForExitAsync(Timeout));
        await _server.DisposeAsync();
        (_server, _) = await ServeAsync(socket, directory, port);
    }

    /// <summary>Loads an address anew, also if only its fragment differs from the present one.</summary>
    public async Task VisitAsync(string address)
    {
        await _driver.Navigate().GoToUrlAsync("about:blank");
        await _driver.Navigate().GoToUrlAsync(address);
    }

    /// <summary>Shows a view, such as <c>vms/web-01</c>, and waits until it has its data.</summary>
    public async Task GoAsync(string view)
    {
        await FindsAsync(".shell");
        Run(
            """
            return location.hash === arguments[0] || new Promise(done => {
              addEventListener('hashchange', () => setTimeout(done), { once: true });
              location.hash = arguments[0];
            });
            """,
            $"#/{view}");
        await FindsAsync("main:has(h1):not(:has(.loading))");
    }

    /// <summary>Waits until the page shows a text. Cells and lines are separated by one space.</summary>
    public Task SeesAsync(string text, string within = "body") =>
        UntilAsync($"{within} shows '{text}'", "return all(arguments[1]).some(e => textOf(e).includes(arguments[0]))", text, within);

    /// <summary>Waits until a part of the page exists, and does not show a text.</summary>
    public Task MissesAsync(string text, string within = "main") => UntilAsync(
        $"{within} lacks '{text}'", "return all(arguments[1]).length > 0 && !all(arguments[1]).map(textOf).join().includes(arguments[0])", text, within);

    public Task FindsAsync(string selector) => UntilAsync(selector, "return all(arguments[0]).length > 0", selector);

    /// <summary>Waits until the VNC console has a pixel that is not black.</summary>
    public Task SeesScreenAsync() => UntilAsync("the VNC console shows the guest", """
        const canvas = document.querySelector('.screen canvas');
        return canvas?.width > 0 && canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data.some((value, i) => i % 4 < 3 && value > 0);
        """);

    /// <summary>Clicks the buttons, links or menu items with these texts or labels, one after the other.</summary>
    public async Task PressAsync(params string[] texts)
    {
        foreach (string text in texts)
        {
            await UntilAsync($"'{text}' can be pressed", """
                const usable = all('button:enabled:not([aria-busy=true]), a, summary, label, input:enabled', front()).filter(e => e.checkVisibility());
                const named = usable.filter(e => e.ariaLabel === arguments[0] || textOf(e) === arguments[0]);
                const found = named.find(e => e.closest('main')) ?? named[0];
                found?.focus();
                found?.click();
                return Boolean(found);
                """, text);
        }
    }

    /// <summary>Types into fields, or chooses their options. The value of a checkbox or a switch is "on" or "off".</summary>
    public async Task FillAsync(params (string Name, string Value)[] fields)
    {
        foreach ((string name, string value) in fields)
        {
            await UntilAsync($"the field {name} takes '{value}'", """
                const [name, value] = arguments;
                const field = all(`[name="${name}"]:enabled:not([hidden])`, front()).find(e => e.type !== 'radio' || e.value === value);
                if (!field) return false;
                field.closest('details')?.setAttribute('open', '');
                field.focus();
                if (field.type === 'radio') field.click();
                else if (field.type === 'checkbox' || field.role === 'switch') {
                  if ((field.checked ?? field.ariaChecked === 'true') !== (value === 'on')) field.click();
                } else if (field.options) {
                  if (![...field.options].some(option => option.value === value)) return false;
                  field.value = value;
                  field.dispatchEvent(new Event('change', { bubbles: true }));
                } else {
                  field.select();
                  document.execCommand(value ? 'insertText' : 'delete', false, value);
                  return field.value === value;
                }
                return true;
                """, name, value);
        }
    }

    /// <summary>Presses the button of a dialog, and waits until the dialog has closed. A refusal fails the test at once.</summary>
    public async Task FinishAsync(string button)
    {
        await FindsAsync("dialog[open]");
        await PressAsync(button);
        await UntilAsync($"'{button}' has an outcome", "return !all('dialog[open]')[0] || all('dialog[open] .dialog-foot [role=alert]').length > 0");
        Assert.Equal("", Run("return textOf(all('dialog[open] .dialog-foot [role=alert]')[0])"));
    }

    public async Task ChooseFileAsync(string path)
    {
        const string Field = "dialog[open] input[type=file]";
        await FindsAsync(Field);
        _driver.FindElement(By.CssSelector(Field)).SendKeys(path);
    }

    /// <summary>Types into the element that has the keyboard focus.</summary>
    public void Type(string keys) => _driver.SwitchTo().ActiveElement().SendKeys(keys);

    /// <summary>Closes the tab, and continues in an empty one.</summary>
    public void CloseTab()
    {
        string closed = _driver.CurrentWindowHandle, next = _driver.SwitchTo().NewWindow(WindowType.Tab).CurrentWindowHandle;
        _driver.SwitchTo().Window(closed).Close();
        _driver.SwitchTo().Window(next);
    }

    public string Text(string selector = "body") => (string)Run("return all(arguments[0]).map(textOf).join('\\n')", selector)!;

    public object? Run(string script, params object[] arguments) => _driver.ExecuteScript(Prelude + script, arguments);

    /// <summary>Repeats a script until it returns true.</summary>
    /// <param name="what">The expectation, as a clause.</param>
    public Task UntilAsync(string what, string script, params object[] arguments) => Until.SeenAsync(Timeout, what, () =>
    {
        try
        {
            return Task.FromResult(Run(script, arguments) is true ? null : $"{_driver.Url}: {Run("return textOf(front())")} {Text(".notices")}");
        }
        catch (WebDriverException e) when (e is JavaScriptException or WebDriverTimeoutException || e.Message.Contains("navigat", StringComparison.Ordinal))
        {
            // The browser was loading another page.
            return Task.FromResult<string?>(e.Message);
        }
    });

    /// <summary>
    /// Returns the new errors in the console of the browser, such as exceptions and violations of the content security policy, which forbids other origins.
    /// Refusals of the daemon do not count, because the page shows them.
    /// </summary>
    public ImmutableArray<string> Errors() =>
    [
        .. _driver.Manage().Logs.GetLog(LogType.Browser).Where(entry => entry.Level == LogLevel.Severe).Select(entry => entry.Message)
            .Where(text => !_refusals.Any(status => text.Contains($"status of {status}", StringComparison.Ordinal))
                || !text.Contains("/v1/", StringComparison.Ordinal)),
    ];

    public void AssertNoErrors()
    {
        string errors = string.Join('\n', Errors());
        Assert.True(errors.Length == 0, errors);
    }

    public async ValueTask DisposeAsync()
    {
        _driver.Quit();
        _driver.Dispose();
        await StopAsync(_server);
    }

    private static async Task<(BackgroundProcess Server, string Address)> ServeAsync(string socket, string directory, int port)
    {
        string log = Path.Combine(directory, $"ui-{Guid.NewGuid():N}.log");
        await File.WriteAllTextAsync(log, "");
        BackgroundProcess server = BackgroundProcess.Start(
            Binaries.Ctl, ["--socket", socket, "ui", "--no-browser", "--port", port.ToString(CultureInfo.InvariantCulture)], log,
            new Dictionary<string, string> { ["XDG_STATE_HOME"] = directory });
        try
        {
            string? address = null;
            await Until.SeenAsync(Timeout, "kctl ui prints its address", async () =>
            {
                string text = await File.ReadAllTextAsync(log);
                address = text.Split(' ', '\n').FirstOrDefault(word => word.StartsWith("http://127.0.0.1:", StringComparison.Ordinal));
                return address is null ? text : null;
            });
            return (server, address!);
        }
        catch
        {
            await StopAsync(server);
            throw;
        }
    }

    private static async Task StopAsync(BackgroundProcess? server)
    {
        server?.Signal(Signal.Terminate);
        await (server?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private async Task<Browser> EnterAsync()
    {
        try
        {
            await _driver.Navigate().GoToUrlAsync(Address);
            await FindsAsync("main h1");
            return this;
        }
        catch
        {
            await DisposeAsync();
            throw;
        }
    }
}
