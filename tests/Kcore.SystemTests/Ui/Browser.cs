using System.Collections.Immutable;
using System.Globalization;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using OpenQA.Selenium;
using OpenQA.Selenium.Chrome;
using Command = Kcore.TestKit.Processes.Command;

namespace Kcore.SystemTests.Ui;

/// <summary>Debian's Chromium with the page of a node, which <c>kctl ui</c> or the web process serves.</summary>
internal sealed class Browser : IAsyncDisposable
{
    private const string Program = "/usr/lib/chromium/chromium-headless-shell", DriverProgram = "/usr/bin/chromedriver";

    /// <summary>Long enough for a machine that is busy with other tests.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    /// <summary>Where <see cref="RequireScreenAsync"/> puts noVNC, below the directory of a page.</summary>
    private const string ScreenFolder = "novnc/usr/share/novnc";

    private readonly ChromeDriver _driver;
    private BackgroundProcess? _server;

    private Browser(ChromeDriver driver, BackgroundProcess? server, string address) => (_driver, _server, Address) = (driver, server, address);

    /// <summary>The address that the command printed, with the token.</summary>
    public string Address { get; }

    public string Origin => new Uri(Address).GetLeftPart(UriPartial.Authority);

    public IWebDriver Driver => _driver;

    public static void Require() =>
        Skip.IfNot(File.Exists(Program) && File.Exists(DriverProgram), "needs chromium-headless-shell and chromium-driver (./dev setup installs them)");

    /// <summary>Lets pages show the screens of VMs. Unpacks Debian's package novnc, which would install a web server and Node.js with it.</summary>
    /// <param name="directory">For the files. Only pages that are opened with this directory get them.</param>
    /// <returns>The directory of noVNC.</returns>
    public static async Task<string> RequireScreenAsync(string directory)
    {
        string packages = Path.Combine(directory, "novnc");
        Directory.CreateDirectory(packages);
        CommandResult got = await Command.RunAsync("sh", ["-c", "cd \"$1\" && apt-get -qq -o APT::Sandbox::User=root download novnc && dpkg-deb -x novnc_*.deb .", "sh", packages]);
        Skip.If(got.ExitCode != 0, $"cannot download the package novnc: {got.Stderr}");
        return Path.Combine(directory, ScreenFolder);
    }

    /// <param name="socket">Socket of the daemon.</param>
    /// <param name="directory">For the log of the command, and the secrets of a page with a port of its own.</param>
    /// <param name="port">0 lets the command choose.</param>
    public static async Task<Browser> OpenAsync(string socket, string directory, bool isDark = false, int port = 0)
    {
        (BackgroundProcess server, string address) = await ServeAsync(socket, directory, port);
        try
        {
            Browser browser = new(Start(address, isDark), server, address);
            await browser.FindsAsync("#menu a");
            return browser;
        }
        catch
        {
            await StopAsync(server);
            throw;
        }
    }

    /// <summary>Opens a login link of the web process, and accepts its certificate.</summary>
    public static Browser OpenLink(string link) => new(Start(link, isDark: false), server: null, link);

    /// <summary>Ends <c>kctl ui</c> and starts it again.</summary>
    public async Task RestartServerAsync(string socket, string directory, int port)
    {
        await StopAsync(_server);
        (_server, _) = await ServeAsync(socket, directory, port);
    }

    /// <summary>Address of the page without the token.</summary>
    public string Page => new Uri(new Uri(Address), ".").AbsoluteUri;

    /// <summary>Shows a page, and returns when the former one is gone.</summary>
    public void Go(string page)
    {
        if (!_driver.Url.StartsWith(Page, StringComparison.Ordinal))
        {
            _driver.Navigate().GoToUrl($"{Page}#/{page}");
            return;
        }

        _driver.ExecuteScript(
            """
            const wanted = arguments[0];
            return location.hash === wanted || new Promise(done => {
              addEventListener('hashchange', () => done(true), { once: true });
              location.hash = wanted;
            });
            """,
            $"#/{page}");
    }

    /// <summary>Waits until the page shows a text.</summary>
    public Task SeesAsync(string text, TimeSpan? within = null) => Until.SeenAsync(within ?? Patience, $"the page shows '{text}'", () => Task.FromResult(Text() is var shown && shown.Contains(text, StringComparison.Ordinal) ? null : shown));

    public Task FindsAsync(string selector, TimeSpan? within = null) => Until.SeenAsync(within ?? Patience, selector, () => Task.FromResult(_driver.FindElements(By.CssSelector(selector)).Count > 0 ? null : Text()));

    public string Text() => (string?)_driver.ExecuteScript("return document.body.innerText") ?? "";

    public void Click(string selector) => ClickFirst("document.querySelector(wanted)", selector);

    /// <summary>Clicks the button or link with this text.</summary>
    public void Press(string text) => ClickFirst("[...document.querySelectorAll('button, a')].find(b => b.checkVisibility() && b.innerText === wanted)", text);

    /// <summary>Opens the dialog that creates an object of this page.</summary>
    public async Task CreateAsync()
    {
        await FindsAsync("#create");
        Click("#create");
        await FindsAsync("dialog[open]");
    }

    /// <summary>Types into the element that has the keyboard focus.</summary>
    public void Type(string text) => _driver.SwitchTo().ActiveElement().SendKeys(text);

    /// <summary>Does what the open dialog is for.</summary>
    public void Submit() => Click("dialog[open] [type=submit]");

    /// <summary>Closes the open dialog.</summary>
    public void Cancel() => Click("dialog[open] .buttons [type=button]");

    /// <summary>Closes the tab, and continues in an empty one.</summary>
    public void CloseTab()
    {
        string closed = _driver.CurrentWindowHandle, next = _driver.SwitchTo().NewWindow(WindowType.Tab).CurrentWindowHandle;
        _driver.SwitchTo().Window(closed).Close();
        _driver.SwitchTo().Window(next);
    }

    /// <summary>Waits until an element contains a text. Cells and lines are separated by one space.</summary>
    public Task SeesInAsync(string selector, string text) => Until.SeenAsync(Patience, $"{selector} shows '{text}'", () =>
    {
        string shown = (string?)_driver.ExecuteScript(@"return document.querySelector(arguments[0])?.innerText.replace(/\s+/g, ' ')", selector) ?? "";
        return Task.FromResult(shown.Contains(text, StringComparison.Ordinal) ? null : $"'{shown}'");
    });

    /// <summary>Fills a field of the open dialog.</summary>
    public void Fill(string name, string value)
    {
        IWebElement field = _driver.FindElement(By.CssSelector($"dialog[open] [name={name}]"));
        if (field.TagName == "select")
        {
            field.FindElement(By.CssSelector($"option[value='{value}']")).Click();
            return;
        }

        field.Clear();
        field.SendKeys(value);
    }

    /// <summary>A browser with a window lets each page write to the clipboard. The headless one does not.</summary>
    public void AllowCopying() => _driver.ExecuteCdpCommand(
        "Browser.grantPermissions", new Dictionary<string, object?> { ["permissions"] = (string[])["clipboardSanitizedWrite", "clipboardReadWrite"] });

    public object? Run(string script) => _driver.ExecuteScript(script);

    /// <summary>
    /// Shows the page on a screen of this width and checks that nothing is wider. Tables have scroll bars of their own. Set <c>KCORE_TEST_PICTURES</c> to a directory to
    /// keep a picture.
    /// </summary>
    public async Task FitsAsync(int width, string name)
    {
        _driver.ExecuteCdpCommand("Emulation.setDeviceMetricsOverride", new Dictionary<string, object?> { ["width"] = width, ["height"] = 900, ["deviceScaleFactor"] = 1, ["mobile"] = width < 600 });

        // The content is at least as wide as the screen. In a new frame, the page knows the new width.
        await Until.SeenAsync(Patience, $"{name} is {width} pixels wide", () => Task.FromResult(
            _driver.ExecuteScript("return new Promise(done => requestAnimationFrame(() => done(document.documentElement.scrollWidth)))") is var found && Equals(found, (long)width) ? null : $"{found} pixels"));
        if (Environment.GetEnvironmentVariable("KCORE_TEST_PICTURES") is { Length: > 0 } directory)
        {
            _driver.GetScreenshot().SaveAsFile(Path.Combine(directory, $"{name}.png"));
        }
    }

    /// <summary>
    /// Errors that the browser has reported, such as exceptions and violations of the content security policy. The page may ask for an object that was just deleted.
    /// </summary>
    public ImmutableArray<string> Errors() =>
        [.. _driver.Manage().Logs.GetLog(LogType.Browser).Where(l => l.Level == LogLevel.Severe && !l.Message.Contains("status of 404", StringComparison.Ordinal)).Select(l => l.Message)];

    /// <summary>Returns what axe-core finds on the present page, or nothing.</summary>
    /// <param name="axe">The script.</param>
    public string Obstacles(string axe) => (string?)_driver.ExecuteScript(
        (_driver.ExecuteScript("return 'axe' in window") is true ? "" : axe) + "\nreturn window.axe.run(document, { resultTypes: ['violations'] })"
        + ".then(r => r.violations.map(v => `${v.id}: ${v.nodes.slice(0, 3).map(n => n.html + ' ' + n.failureSummary).join(' | ')}`).join('\\n'));") ?? "";

    public async ValueTask DisposeAsync()
    {
        _driver.Quit();
        _driver.Dispose();
        await StopAsync(_server);
    }

    /// <summary>Clicks an element as soon as it exists and is enabled. This is one step, because the page can replace the element at any time.</summary>
    /// <param name="find">Expression that finds the element by the text `wanted`.</param>
    /// <param name="wanted">This text.</param>
    private void ClickFirst(string find, string wanted) => _driver.ExecuteScript(
        $$"""
        const wanted = arguments[0];
        return new Promise(done => {
          const look = () => {
            const found = {{find}};
            if (!found || found.disabled) {
              setTimeout(look, 50);
              return;
            }

            found.focus();
            found.click();
            done();
          };
          look();
        });
        """,
        wanted);

    private static ChromeDriver Start(string address, bool isDark)
    {
        ChromeOptions options = new() { BinaryLocation = Program, AcceptInsecureCertificates = true };
        options.AddArguments(
            "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", "--window-size=1280,900",
            isDark ? "--force-dark-mode" : "--lang=en");
        var service = ChromeDriverService.CreateDefaultService(Path.GetDirectoryName(DriverProgram), Path.GetFileName(DriverProgram));
        service.SuppressInitialDiagnosticInformation = true;
        ChromeDriver driver = new(service, options, 2 * Patience);
        driver.Manage().Timeouts().AsynchronousJavaScript = Patience;
        driver.ExecuteCdpCommand("Emulation.setEmulatedMedia", new Dictionary<string, object?>
        {
            ["features"] = new[] { new Dictionary<string, object> { ["name"] = "prefers-color-scheme", ["value"] = isDark ? "dark" : "light" } },
        });
        driver.Navigate().GoToUrl(address);
        return driver;
    }

    private static async Task<(BackgroundProcess Server, string Address)> ServeAsync(string socket, string directory, int port)
    {
        string log = Path.Combine(directory, $"ui-{Guid.NewGuid():N}.log");
        await File.WriteAllTextAsync(log, "");
        BackgroundProcess server = BackgroundProcess.Start(
            Binaries.Ctl, ["--socket", socket, "ui", "--no-browser", "--port", port.ToString(CultureInfo.InvariantCulture)], log,
            new Dictionary<string, string> { ["XDG_STATE_HOME"] = directory, ["KCORE_NOVNC"] = Path.Combine(directory, ScreenFolder) });
        try
        {
            string address = "";
            await Until.SeenAsync(Patience, "kctl ui prints its address", async () =>
                (address = (await File.ReadAllTextAsync(log)).Split(' ', '\n').FirstOrDefault(w => w.StartsWith("http://127.0.0.1:", StringComparison.Ordinal)) ?? "").Length > 0 ? null : "not yet");
            return (server, address);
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
}
