using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Hosting;

internal sealed record RecoverFlags(string[] Survivors, string[] Lost, bool Show, bool Yes);

/// <summary>Parses the command line of <c>kcored</c>. Each flag sets one configuration key.</summary>
internal static class CommandLine
{
    /// <summary>Exit code for invalid flags and settings.</summary>
    public const int UsageError = 2;

    public const string DefaultConfigFile = "/etc/kcore/kcored.yaml";

    /// <summary>
    /// Parses the arguments and calls the function for the given command. <paramref name="run"/> receives the settings given as flags and the
    /// configuration file. The file is null if no flag names one and the default one does not exist.
    /// </summary>
    /// <returns>The exit code; <see cref="UsageError"/> for an unknown flag.</returns>
    public static Task<int> InvokeAsync(
        string[] args,
        Func<string?, Dictionary<string, string?>, CancellationToken, Task<int>> run,
        Func<string?, Dictionary<string, string?>, RecoverFlags, int> recover,
        Func<UnitRequest, CancellationToken, Task<int>> unit)
    {
        var config = new Option<string?>("--config") { Description = $"Configuration file in YAML (default: {DefaultConfigFile}, if it exists)" };
        var root = new RootCommand("The daemon of Kcore. It manages the VMs and networks of its host. Normally systemd starts it (kcored.service), and kctl controls it.")
        {
            config,
        };
        root.Options.OfType<VersionOption>().Single().Action = new PrintVersion();
        List<(DaemonSetting Setting, Option Option)> flags =
            [.. DaemonSetting.All.Where(setting => setting.Declared.Flag is not null).Select(setting => (setting, OptionOf(setting)))];
        flags.ForEach(flag => root.Options.Add(flag.Option));
        root.SetAction((parsed, token) =>
        {
            var values = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
            foreach ((DaemonSetting setting, Option option) in flags)
            {
                string? value = ValueOf(setting, option, parsed);
                if (value is not null)
                {
                    values[setting.Key] = value;
                }
            }

            string? file = parsed.GetValue(config) ?? (File.Exists(DefaultConfigFile) ? DefaultConfigFile : null);
            return run(file, values, token);
        });
        root.Subcommands.Add(BuildRecover(recover));
        foreach (Command command in UnitCommandLine.Commands(unit))
        {
            root.Subcommands.Add(command);
        }

        ParseResult result = root.Parse(args);
        if (result.Action is not HelpAction && result.Errors is [ParseError first, ..])
        {
            Console.Error.WriteLine($"kcored: {first.Message} (kcored --help lists the flags)");
            return Task.FromResult(UsageError);
        }

        return result.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = null });
    }

    private static Option OptionOf(DaemonSetting setting) => setting.Initial is bool
        ? new Option<bool>(setting.Declared.Flag!) { Description = setting.Help }
        : new Option<string?>(setting.Declared.Flag!) { Description = setting.Help };

    /// <returns>Null if the flag is not given.</returns>
    private static string? ValueOf(DaemonSetting setting, Option option, ParseResult parsed) => option switch
    {
        Option<string?> text => parsed.GetValue(text),
        Option<bool> toggle when parsed.GetValue(toggle) => setting.Initial is true ? "false" : "true",
        _ => null,
    };

    private static Command BuildRecover(Func<string?, Dictionary<string, string?>, RecoverFlags, int> recover)
    {
        var config = new Option<string?>("--config") { Description = $"Configuration file in YAML (default: {DefaultConfigFile}, if it exists)" };
        var dataDirectory = new Option<string?>("--data-dir") { Description = "Directory with the state of this node (default: /var/lib/kcore)" };
        var show = new Option<bool>("--show") { Description = "Change nothing, and print how up to date this node's copy of the Raft log is" };
        var survivors = new Option<string[]>("--survivor")
        {
            Description = "A node with a copy of the Raft log, and what --show prints there; repeatable",
            HelpName = "NODE=TERM:INDEX",
        };
        var lost = new Option<string[]>("--lost") { Description = "A node whose disk, and copy of the Raft log, is lost; repeatable", HelpName = "NODE" };
        var yes = new Option<bool>("--yes") { Description = "Restore the cluster. Without this option, the command only says what it would do" };
        var command = new Command(
            "recover",
            "Restore a cluster after most voters lost their disks, from this node's copy of the Raft log. Voters are the nodes that keep this log. "
                + "Stop kcored first.")
        {
            config, dataDirectory, show, survivors, lost, yes,
        };
        command.SetAction(parsed =>
        {
            var values = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
            if (parsed.GetValue(dataDirectory) is { } directory)
            {
                values["Node:DataDir"] = directory;
            }

            string? file = parsed.GetValue(config) ?? (File.Exists(DefaultConfigFile) ? DefaultConfigFile : null);
            return recover(file, values, new RecoverFlags(
                parsed.GetValue(survivors) ?? [], parsed.GetValue(lost) ?? [], parsed.GetValue(show), parsed.GetValue(yes)));
        });
        return command;
    }

    private sealed class PrintVersion : SynchronousCommandLineAction
    {
        public override int Invoke(ParseResult parseResult)
        {
            parseResult.InvocationConfiguration.Output.WriteLine(ProgramVersion.Current);
            return 0;
        }
    }
}
