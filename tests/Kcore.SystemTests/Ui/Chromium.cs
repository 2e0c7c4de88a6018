using Kcore.TestKit;
using Kcore.TestKit.Processes;
using OpenQA.Selenium.Chrome;

namespace Kcore.SystemTests.Ui;

/// <summary>Starts Debian's Chromium.</summary>
internal static class Chromium
{
    private const string Program = "/usr/lib/chromium/chromium-headless-shell", DriverProgram = "/usr/bin/chromedriver";

    public static void Require() =>
        Assert.SkipUnless(File.Exists(Program) && File.Exists(DriverProgram), "needs chromium-headless-shell and chromium-driver (./dev setup installs them)");

    /// <summary>Writes a script that runs Chromium in a network namespace, and returns its path.</summary>
    public static string InNamespace(string netns, string directory) =>
        Executable.Write(Path.Combine(directory, Path.GetFileName(Program)), $"#!/bin/sh\nexec ip netns exec {netns} {Program} \"$@\"\n");

    /// <summary>The driver uses a pipe, because it could not reach a port in another namespace. The browser accepts all certificates.</summary>
    public static ChromeDriver Start(TimeSpan timeout, string program = Program)
    {
        ChromeOptions options = new() { BinaryLocation = program, AcceptInsecureCertificates = true };
        options.AddArguments(
            "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", "--window-size=1280,900", "--lang=en", "--no-proxy-server",
            "--remote-debugging-pipe");
        var service = ChromeDriverService.CreateDefaultService(Path.GetDirectoryName(DriverProgram), Path.GetFileName(DriverProgram));
        service.SuppressInitialDiagnosticInformation = true;

        // Selenium would probe an ephemeral port and release it before the driver binds it.
        service.Port = TestPorts.Reserve();
        ChromeDriver driver = new(service, options, 2 * timeout);
        driver.Manage().Timeouts().AsynchronousJavaScript = timeout;
        return driver;
    }
}
