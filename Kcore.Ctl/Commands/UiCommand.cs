using System.CommandLine;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Kcore.Client;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Ui;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Commands;

/// <summary><c>kctl ui</c>: shows the cluster in a browser, until the command is interrupted.</summary>
internal static class UiCommand
{
    public static Command Build(Func<ParseResult, KcoreClient> clientOf, Surroundings surroundings)
    {
        var port = new Option<int>("--port")
        {
            Description = "port on loopback (default: a free one). The address of the web UI then stays the same, so that it can be bookmarked",
            HelpName = "PORT",
        };
        var noBrowser = new Option<bool>("--no-browser") { Description = "only print the address" };
        var command = new CommandWithExamples("ui", "Show and control the cluster in a browser, until Ctrl-C.", "kctl ui", "kctl ui --port 8006 --no-browser") { port, noBrowser };
        command.SetAction(parsed => (int)Serve(surroundings, clientOf(parsed), parsed.GetValue(port), !parsed.GetValue(noBrowser)));
        return command;
    }

    /// <summary>Serves the page until the command is interrupted.</summary>
    /// <param name="port">0 selects a free port.</param>
    /// <param name="opens">Whether to open a browser, if there is one.</param>
    /// <param name="view">As <see cref="UiAccess.View"/>.</param>
    public static ExitCode Serve(Surroundings surroundings, KcoreClient daemon, int port, bool opens, string view = "")
    {
        // Without kcored, an error is more useful than an empty page.
        daemon.GetVersion();
        UiSecrets secrets = port != 0 && StateDirectory(surroundings) is { } state ? UiSecrets.Kept(Path.Join(state, "kcore", string.Create(CultureInfo.InvariantCulture, $"ui-{port}"))) : UiSecrets.New();
        using var server = UiServer.Start(port, daemon.Connection.Endpoint, secrets, view);
        string address = server.Access.Address;
        string? client = surroundings.Variable("SSH_CONNECTION");
        if (client is { Length: > 0 })
        {
            string used = new Uri(address).Port.ToString(CultureInfo.InvariantCulture);
            surroundings.Out.WriteLine($"On your own computer, run: ssh -N -L {used}:127.0.0.1:{used} {surroundings.Variable("USER") ?? "root"}@{client.Split(' ') switch { [_, _, var host, ..] => host, _ => "HOST" }}");
            surroundings.Out.WriteLine($"Then open this address there, which works once: {address}");
        }
        else if (!opens || !TryOpen(address, surroundings))
        {
            surroundings.Out.WriteLine($"Open this address, which works once: {address}");
        }

        if (secrets.IsKept)
        {
            surroundings.Out.WriteLine($"The same browser can use this address also after a restart of the command: {server.Access.Origin}{server.Access.Root}");
        }

        surroundings.Out.WriteLine("Ctrl-C ends the web UI.");
        surroundings.Out.Flush();
        server.RunAsync(surroundings.Interrupted).GetAwaiter().GetResult();
        return ExitCode.Done;
    }

    /// <summary>Where programs keep data of the user between their runs (XDG Base Directory Specification).</summary>
    private static string? StateDirectory(Surroundings surroundings) =>
        surroundings.Variable("XDG_STATE_HOME") is { Length: > 0 } state && Path.IsPathRooted(state) ? state
        : surroundings.Variable("HOME") is { Length: > 0 } home ? Path.Join(home, ".local", "state")
        : null;

    private static bool TryOpen(string address, Surroundings surroundings)
    {
        if (string.IsNullOrEmpty(surroundings.Variable("DISPLAY")) && string.IsNullOrEmpty(surroundings.Variable("WAYLAND_DISPLAY")))
        {
            return false;
        }

        // All users can see the arguments of programs, so the address with the token goes through a file that only this user can read.
        string directory = Directory.CreateTempSubdirectory("kcore-ui").FullName, file = Path.Combine(directory, "kcore.html");
        File.WriteAllText(file, $"<!doctype html><title>Kcore</title><meta http-equiv=\"refresh\" content=\"0;url={address}\">");
        surroundings.Interrupted.Register(() => Directory.Delete(directory, recursive: true));
        try
        {
            using Process browser = ProgramPath.Start(
                new ProcessStartInfo("xdg-open", [file]) { UseShellExecute = false, RedirectStandardOutput = true, RedirectStandardError = true });
            return browser.WaitForExit(TimeSpan.FromSeconds(5)) && browser.ExitCode == 0;
        }
        catch (Win32Exception)
        {
            // There is no browser on this host.
            return false;
        }
    }
}
