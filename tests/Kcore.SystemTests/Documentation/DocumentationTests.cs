using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.SystemTests.Systemd;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Documentation;

/// <summary>Three hosts with the package, a hypervisor, and a small guest under the name of an image that the documentation uses.</summary>
public sealed class DocumentedHosts : InstalledCluster
{
    private protected override async Task LookBeforeAsync(SystemdHost host)
    {
        await HypervisorFiles.InstallAsync(host);
        File.Copy(await RequiresVms.TinyAsync(), host.PathOf("/root/linux.raw"));
        BootSector.WriteImage(host.PathOf("/root/sector.raw"));
        Executable.Write(host.PathOf("/root/clean.sh"), CleanScript);
        await host.RunAsync("sh", "-c", "ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519");
    }

    /// <summary>Deletes all guests, groups and networks of the cluster, and the disks that this host has kept.</summary>
    private const string CleanScript = """
        #!/bin/sh
        kctl get vms -o name | while read -r vm; do kctl delete vm "$vm" --force; done
        rm -f /var/lib/kcore-vm/kept/*
        kctl get groups -o name | while read -r group; do kctl delete group "$group"; done
        kctl get nics -o json | jq -r '.[] | .name + " " + .network' | while read -r nic network; do kctl detach nic "$nic" --network "$network"; done
        kctl get networks -o name | while read -r network; do
          kctl get ips --network "$network" -o json | jq -r '.leases[].nic' | while read -r nic; do kctl unreserve nic "$nic" --network "$network"; done
        done
        kctl get networks -o yaml | kctl delete -f -
        """;
}

/// <summary>Runs the commands that the README, the guide and the reference show, and compares their output.</summary>
public sealed partial class DocumentationTests(DocumentedHosts cluster, ITestOutputHelper output) : HostsTest(cluster), IClassFixture<DocumentedHosts>
{
    /// <summary>Names and addresses that the documentation uses for the hosts of the test and their image.</summary>
    private static readonly (string Shown, string Real)[] _names =
    [
        ("node-a", "h1"), ("node-b", "h2"), ("node-c", "h3"), ("host-b", "h2"), ("host-c", "h3"), ("debian-13", "tiny-12"),
        ("192.168.41.10", "10.77.0.1"), ("192.168.41.11", "10.77.0.2"), ("192.168.41.12", "10.77.0.3"), ("192.168.41.50", "10.77.0.50"),
    ];

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    public static TheoryData<string> Pages => new(PageScript.All.Select(p => p.Page));

    [Theory]
    [MemberData(nameof(Pages))]
    public async Task The_commands_of_a_page_have_the_output_that_it_shows(string page)
    {
        PageScript script = PageScript.All.Single(p => p.Page == page);
        SystemdHost first = Cluster.Hosts[0];
        await Cluster.AgreeAsync(Timeout);
        string[] lines = await File.ReadAllLinesAsync(Path.Combine(Repository.Root, page));
        string functions = string.Join('\n', lines.Where(l => l.TrimStart().StartsWith("api()", StringComparison.Ordinal)));
        List<string> wrong = [];
        try
        {
            string image = script.NeedsLinux ? "linux.raw" : "sector.raw";
            string pull = $"kctl delete image tiny-12; cp /root/{image} /root/tiny-12; kctl pull image /root/tiny-12";
            await Task.WhenAll(Cluster.Hosts.Select(host => host.RunAsync("sh", "-c", pull)));
            foreach (string command in script.Before.Select(Real))
            {
                (await PrepareAsync(command)).OrThrow();
            }

            Dictionary<string, int> seen = new(StringComparer.Ordinal);
            ImmutableArray<ShownCommand> commands = ShownCommand.ReadAll(lines);
            Assert.All(script.Skipped, s => Assert.Contains(commands, c => c.Text.StartsWith(s.Command, StringComparison.Ordinal)));
            foreach (ShownCommand command in commands)
            {
                if (script.Skipped.FirstOrDefault(s => command.Text.StartsWith(s.Command, StringComparison.Ordinal)) is { Reason: { } reason })
                {
                    output.WriteLine($"{page}:{command.Line}: not run, {reason}: {command.Text}");
                    continue;
                }

                foreach ((string start, int occurrence, string between) in script.Between.Where(b => command.Text.StartsWith(b.Command, StringComparison.Ordinal)))
                {
                    int count = seen[start] = seen.GetValueOrDefault(start) + 1;
                    foreach (string line in count == occurrence ? between.Split('\n') : [])
                    {
                        CommandResult done = await PrepareAsync(line);

                        // The cause is often an earlier command of the page.
                        Assert.True(done.ExitCode == 0, string.Join("\n\n", [.. wrong, done.ToString()]));
                    }
                }

                if (await ProblemAsync(command, functions) is { } problem)
                {
                    wrong.Add($"{page}:{command.Line}: {command.Text}\n{problem}");
                }
            }
        }
        finally
        {
            CommandResult cleaned = await ShellAsync(first, $"{script.After}\n/root/clean.sh");
            output.WriteLine(cleaned.ToString());
        }

        Assert.True(wrong.Count == 0, string.Join("\n\n", wrong));
    }

    /// <returns>Null if the command did what the page shows.</returns>
    private async Task<string?> ProblemAsync(ShownCommand command, string functions)
    {
        SystemdHost host = command.Host is { } name && Cluster.Hosts.FirstOrDefault(h => h.Name == Real(name)) is { } named ? named : Cluster.Hosts[0];
        if (command.Manifest is { } manifest && command.Text.Split(' ').FirstOrDefault(w => w.EndsWith(".yaml", StringComparison.Ordinal)) is { } file && !File.Exists(host.PathOf($"/root/{file}")))
        {
            await File.WriteAllTextAsync(host.PathOf($"/root/{file}"), Real(manifest));
        }

        bool isEndless = command.Text.Contains("--follow", StringComparison.Ordinal) || command.Text.Contains("--watch", StringComparison.Ordinal);
        CommandResult result = await ShellAsync(host, $"{functions}\n{(isEndless ? "timeout 3 " : "")}{Real(command.Text)}");
        string text = PackageVersion().Replace(Shown(result.Stdout + result.Stderr), "0.4.0");
        bool isRefused = command.Output.Any(line => line.StartsWith("Error: ", StringComparison.Ordinal));
        return !isEndless && isRefused != result.ExitCode is not (0 or 9 or 10) ? $"exit code {result.ExitCode}\n{text}"
            : command.Output.IsEmpty ? null
            : ShownOutput.Difference(command.Output, text);
    }

    /// <summary>Runs a line of a <see cref="PageScript"/> on the host that it names, or on the first one.</summary>
    private async Task<CommandResult> PrepareAsync(string line)
    {
        if (line.Contains(PageScript.JoinToken, StringComparison.Ordinal))
        {
            string token = (await ShellAsync(Cluster.Hosts[0], "kctl cluster token")).OrThrow().Stdout.Trim();
            line = line.Replace(PageScript.JoinToken, token, StringComparison.Ordinal);
        }

        return await (line.Split(' ', 2) is [['@', .. var name], var command]
            ? ShellAsync(Cluster.Hosts.Single(host => host.Name == name), command)
            : ShellAsync(Cluster.Hosts[0], line));
    }

    private static Task<CommandResult> ShellAsync(SystemdHost host, string script) => host.TryAsync(["env", "--chdir=/root", "sh", "-c", script], Timeout);

    private static string Real(string text) => _names.Aggregate(text, (all, name) => all.Replace(name.Shown, name.Real, StringComparison.Ordinal));

    private static string Shown(string text) => _names.Where(n => !n.Shown.StartsWith("host", StringComparison.Ordinal)).Aggregate(text, (all, name) => all.Replace(name.Real, name.Shown, StringComparison.Ordinal));

    /// <summary>In JSON, the plus sign is an escape sequence.</summary>
    [GeneratedRegex(@"0\.4\.0(\+|\\u002B)[0-9]{14}(\.local)?\.[0-9a-f]{10}", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex PackageVersion();
}
