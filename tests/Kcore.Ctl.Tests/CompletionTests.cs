using System.CommandLine;
using Kcore.Ctl.Commands.Help;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Tab completes commands, flags, and the names of all objects.</summary>
public sealed class CompletionTests
{
    /// <summary>The placeholders of values that name no existing object.</summary>
    private static readonly string[] FreePlaceholders =
    [
        "ADDRESS", "AGE", "BYTES", "COMMAND", "COUNT", "DAYS", "DEVICE", "DIGEST", "DURATION", "FORMAT", "HOST", "HOSTS", "IFACE",
        "IP", "IPV4", "IPV4[/LENGTH]", "KEY=VALUE", "LABEL", "LENGTH", "MAC", "MASK", "MODEL", "MONTHS", "NAME=ID", "NAME=PATH",
        "NETNS", "NEW", "OLD=NEW", "PASSWORD", "PATH", "PATTERN", "PORT", "PORTS", "PREFIX/64", "RANGE", "RATE", "REPOSITORY",
        "ROOT@HOST", "RULE", "SIZE", "STATE", "SUBNET", "SYSTEM", "TEXT", "TIME", "TOKEN", "TPM", "TYPE", "URL", "USER@HOST",
        "VERSION", "VLANS", "WEEKS", "ZONE", "on|off",
    ];

    /// <summary>The ends of lines after which the user chooses a name, or types one that Kcore cannot list.</summary>
    private static readonly string[] FreeNames =
    [
        "--apart", "--firmware", "--ifname", "--rom", "--series", "--site", "--vlan-id",
        "import vm --boot-disk", "ssh --user", "attach nic",
    ];

    [Theory]
    [InlineData("cre", "create")]
    [InlineData("create|", "vm network schedule group user token alert")]
    [InlineData("help|create|", "vm network schedule group user token alert")]
    [InlineData("ls|im", "images")]
    [InlineData("delete|vm|", "vm-a vm-b")]
    [InlineData("stop|vm|vm-b", "vm-b")]
    [InlineData("create|vm|", "")]
    [InlineData("create|vm|web|--network|", "network-a network-b")]
    [InlineData("create|vm|web|--network|=|network-b", "network-b")]
    [InlineData("create|vm|web|--restart|n", "never")]
    [InlineData("wait|vm|web|--for|Ru", "running")]
    [InlineData("create|vm|web|--stopped|--cpu", "--cpus --cpu-type")]
    [InlineData("create|vm|web|--ssh-key|~/.ss", Completion.File)]
    [InlineData("describe|node|", "node-a node-b")]
    [InlineData("logs|", "vm-a vm-b")]
    [InlineData("get|nics|--out", "--output")]
    [InlineData("ssh|", "vm-a vm-b")]
    [InlineData("ssh|web|--user|", "")]
    [InlineData("set|user|", "user-a user-b")]
    [InlineData("backup|list|--schedule|=", "schedule-a schedule-b")]
    [InlineData("restore|vm|web|--backup|", "backup-a backup-b")]
    [InlineData("stop|", "vm")]
    [InlineData("stop|vm-", "vm-a vm-b")]
    [InlineData("stop|web|--fo", "--force")]
    [InlineData("describe|vm-", "vm-a vm-b")]
    [InlineData("snapshot|vm|web|", "")]
    public void Words_are_completed(string typed, string expected)
    {
        using var kctl = new Kctl();
        IEnumerable<string> found = Completion.Of(kctl.Commands(), [.. typed.Split('|')], kind => [$"{kind}-a", $"{kind}-b"]);
        Assert.Equal(expected, string.Join(' ', found.Select(f => f.Split('\t')[0])));
    }

    [Fact]
    public void Bash_passes_on_the_words_up_to_the_cursor()
    {
        string words = TestKit.Processes.Command.Output("bash", "-c", Kctl.Run("/nowhere", "completion", "bash").Out + """
            kctl() { printf '%s,' "$@"; }
            COMP_WORDS=(kctl create vm '' --wait); COMP_CWORD=3
            _kctl
            echo "${COMPREPLY[*]}"
            """);
        Assert.Equal("__complete,create,vm,,\n", words);
    }

    [Fact]
    public void Every_argument_and_option_that_names_an_object_is_completed()
    {
        using var kctl = new Kctl();
        RootCommand root = kctl.Commands();
        List<string> lacking = [];
        foreach ((string line, Command command) in kctl.Leaves())
        {
            IEnumerable<(string Typed, string? Placeholder)> places =
            [
                .. command.Arguments.Select((argument, i) => (line + string.Concat(Enumerable.Repeat(" a", i)), (string?)argument.Name)),
                .. command.Options.Where(o => o is not (Option<bool> or Option<bool?>) && !o.Hidden)
                    .Select(o => ($"{line} {o.Name}", o.HelpName)),
            ];
            foreach ((string typed, string? placeholder) in places)
            {
                bool isNew = typed == line && line.StartsWith("kctl create ", StringComparison.Ordinal);
                bool isFree = FreePlaceholders.Contains(placeholder)
                    || FreeNames.Any(end => typed.EndsWith(end, StringComparison.Ordinal));
                if (!isNew && !isFree && !Completion.Of(root, [.. typed.Split(' ')[1..], ""], kind => [kind]).Any())
                {
                    lacking.Add($"{typed} {placeholder}");
                }
            }
        }

        Assert.True(lacking.Count == 0, $"add a kind to ObjectNames, or list the value as free:\n{string.Join('\n', lacking)}");
    }

    [Theory]
    [InlineData("set|user|", "alice\n")]
    [InlineData("rollback|vm|db|", "monday\n")]
    [InlineData("rollback|db|m", "monday\n")]
    [InlineData("rollback|vm|db/", "db/monday\n")]
    [InlineData("set|disk|db|", "data\n")]
    [InlineData("restore|vm|db|--schedule|=|nightly|--backup|", "20261222T010000Z\n")]
    [InlineData("restore|vm|db|--from|/nowhere|--backup|", "")]
    public void The_names_come_from_the_daemon(string typed, string expected) =>
        Assert.Equal(expected, Kctl.Against(Answer, [Completion.Verb, .. typed.Split('|')]).Out);

    [Fact]
    public void The_backups_of_a_directory_need_no_daemon()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kctl");
        try
        {
            string backup = Path.Combine(directory.CreateSubdirectory("db").FullName, "20261222T010000Z");
            File.WriteAllText($"{backup}.qcow2", "disk");
            File.WriteAllText($"{backup}.yaml", "manifest");
            string[] typed = [Completion.Verb, "restore", "vm", "db", "--from", directory.FullName, "--backup", ""];
            Assert.Equal("20261222T010000Z\n", Kctl.Run("/nowhere", typed).Out);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static byte[] Answer(string request) => Reply(request switch
    {
        "GET /v1/users" => """[{"name":"alice","role":"admin","vms":null,"expiresAt":null}]""",
        "GET /v1/snapshots" or "GET /v1/snapshots?vm=db" => """
            {"snapshots":[{"vm":"db","name":"monday","node":"a","createdAt":"2026-12-22T12:00:00Z","diskBytes":1,"usedBytes":1}],
             "missing":[]}
            """,
        "GET /v1/disks?vm=db" => """
            {"disks":[{"name":"data","vm":"db","node":"a","state":"Attached","sizeBytes":1,"usedBytes":1,"path":"/d"}],"missing":[]}
            """,
        _ when request.StartsWith("GET /v1/backups/nightly", StringComparison.Ordinal) =>
            """[{"vm":"db","name":"20261222T010000Z","time":"2026-12-22T01:00:00Z","bytes":1,"disks":[],"file":"/f"}]""",
        _ => "[]",
    });
}
