using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Drills;

/// <summary>Runs a printed command as the root shell of a host would. It stands in for systemd and ssh, which the nodes of a LAN lack.</summary>
internal sealed class DrillShell(NodeLan lan, ITestOutputHelper output)
{
    private const string KeyFile = "/etc/kcore/cluster.key";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);

    private readonly HashSet<string> _shown = new(StringComparer.Ordinal);

    public async Task<CommandResult> RunAsync(string node, string command)
    {
        // Quotes only enclose the command of ssh, because no name in a drill has a space.
        string[] words = command.Replace("'", "", StringComparison.Ordinal).Split(' ');
        CommandResult result = await RunAsync(lan.Nodes.Single(n => n.Name == node), words);

        // Views are repeated while the drill waits. Show each of them only when its advice changes.
        string text = result.Stdout + result.Stderr;
        if (_shown.Add($"{node} {command} {result.ExitCode} {AdviceFollower.NextIn(result)}"))
        {
            output.WriteLine($"{node}# {command}\n{text}");
        }

        return result;
    }

    private async Task<CommandResult> RunAsync(LanNode node, string[] words)
    {
        switch (words)
        {
            case ["kctl", .. var arguments]:
                return (await node.KctlOnHostAsync(arguments)).Command;
            case ["kcored", .. var arguments]:
                // An installed host has this directory in its configuration file.
                string[] directory = arguments.Contains("--data-dir", StringComparer.Ordinal) ? [] : ["--data-dir", node.DataDirectory];
                return await Command.RunAsync(Binaries.Daemon, [.. arguments, .. directory]);
            case ["ssh", var login, .. var remote] when lan.Nodes.FirstOrDefault(n => n.IsRunning && login == $"root@{n.Address}") is { } other:
                return await RunAsync(other, remote);
            case ["openssl", .., ">", KeyFile]:
                return await Command.RunAsync("sh", ["-c", $"{string.Join(' ', words[..^1])} {node.KeyPath}"]);
            case ["scp", KeyFile, var target] when lan.Nodes.FirstOrDefault(n => target == $"root@{n.Name}:{KeyFile}") is { } other:
                return await Command.RunAsync("cp", [node.KeyPath, other.KeyPath]);
            case ["systemctl", "stop", "kcored"]:
                return new CommandResult(string.Join(' ', words), await node.TerminateAsync(), "", "", TimeSpan.Zero);
            case ["systemctl", "start", "kcored"]:
                node.Start();
                return new CommandResult(string.Join(' ', words), 0, "", "", await node.AnswersAsync(_timeout));
            case ["timedatectl", "set-ntp", "true"]:
                WrongClock.Set(node, TimeSpan.Zero);
                return new CommandResult(string.Join(' ', words), 0, "", "", TimeSpan.Zero);
            default:
                throw new BadAdviceException($"'{string.Join(' ', words)}' cannot run on {node.Name}");
        }
    }
}
