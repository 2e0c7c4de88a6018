using System.CommandLine;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit;
using Microsoft.CodeAnalysis.CSharp;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests.Remedies;

/// <summary>A step that cannot be undone is shown only after its condition, and never as <c>Next:</c>.</summary>
public sealed class IrreversibleStepTests
{
    private const string Removal = "kctl node remove n3", Gone = $"the node is gone for good (cannot be undone): {Removal}\n";

    private const string DeadNode = $$"""
        {"summary":{"id":"3","name":"n3","address":"10.0.0.3","status":"dead","role":"voter","version":"0.3.0"},
         "epoch":1,"incarnation":2,"gossipPort":7946,"raftPort":7947,"networks":[],"warnings":[],"next":"{{Removal}}"}
        """;

    /// <summary>The commands and groups of commands that can be undone, unless a flag in <see cref="IrreversibleStep.All"/> is given.</summary>
    private static readonly string[] Reversible =
    [
        "get", "describe", "wait", "status", "doctor", "plan", "top", "events", "logs", "console", "ssh", "discover", "ui", "inventory",
        "version", "completion", "help", "create", "apply", "clone", "import", "export", "pull", "acknowledge", "confirm", "cancel task",
        "start vm", "stop vm", "restart vm", "rename vm", "move", "failover vm", "snapshot vm", "restore", "set", "attach", "detach",
        "publish", "unpublish", "reserve nic", "unreserve nic", "network reclaim", "backup vm", "backup list", "backup check",
        "node install", "node drain", "node reboot", "node retry-bridge", "node rotate-wireguard-key", "cluster status", "cluster set",
        "cluster transfer-leader", "cluster keys", "cluster rotate-key", "cluster token", "cluster join", "cluster upgrade",
        "cluster reboot", "cluster invitations", "backup files", "trace",

        // The previous disks become a snapshot.
        "rollback vm",

        // It deletes only what a test has created.
        "cluster test",
    ];

    [Fact]
    public void Every_command_is_either_irreversible_or_known_to_be_reversible()
    {
        using var kctl = new Kctl();
        foreach ((string line, _) in kctl.Leaves())
        {
            bool isListed = Reversible.Any(known => $"{line} ".StartsWith($"kctl {known} ", StringComparison.Ordinal));
            Assert.True(isListed == (IrreversibleStep.Of(line) is null), $"decide whether '{line}' can be undone");
        }
    }

    [Fact]
    public void Every_step_names_a_command_and_a_flag_that_exist_and_no_other_step_hides_it()
    {
        using var kctl = new Kctl();
        foreach (IrreversibleStep step in IrreversibleStep.All)
        {
            Assert.Same(step, IrreversibleStep.Of($"{step.Command} name {step.Flag}"));
            if (step.Command.Split(' ') is ["kctl", .. var path])
            {
                Command command = path.Aggregate<string, Command>(kctl.Commands(), (c, name) => c.Subcommands.Single(s => s.Name == name));
                Option? flag = command.Options.SingleOrDefault(option => option.Name == step.Flag);
                Assert.Equal(step.Flag, flag?.Name);
                Assert.Empty(flag?.Aliases ?? []);
            }
        }
    }

    [Theory]
    [InlineData("kctl delete snapshot db/monday", true)]
    [InlineData("kctl delete -f cluster.yaml", true)]
    [InlineData("kctl set disk db data --size=200G", true)]
    [InlineData("kctl restore vm db --schedule nightly --owner-is-off", true)]
    [InlineData("sudo kctl delete vm db", true)]
    [InlineData("ssh root@10.0.0.2 'kctl node reset'", true)]
    [InlineData("ssh root@10.0.0.2 kcored recover --lost n1", true)]
    [InlineData("kctl restore vm db --schedule nightly", false)]
    [InlineData("kctl failover vm db", false)]
    [InlineData("kctl set vm db --memory 4G", false)]
    [InlineData("kctl describe vm delete", false)]
    [InlineData("kctl delete vm --help", false)]
    [InlineData("kctl help backup delete", false)]
    [InlineData("ssh", false)]
    [InlineData("", false)]
    public void The_command_and_its_flags_decide(string command, bool isIrreversible) =>
        Assert.Equal(isIrreversible, Remedy.Run(command).Condition is not null);

    [Fact]
    public void No_remedy_shows_an_irreversible_command_without_its_condition()
    {
        IEnumerable<Remedy> steps = IrreversibleStep.All.Select(step => Remedy.Run($"{step.Command} name {step.Flag}"));
        foreach (Remedy remedy in KnownRemedies.All.Concat(steps))
        {
            string? condition = IrreversibleStep.Of(remedy.Command)?.Condition;
            string conditional = $"{condition} (cannot be undone): {remedy.Command}";
            Assert.Equal(condition is null ? $"Next: {remedy.Command}" : $"If {conditional}", remedy.Line());
            Assert.Equal(condition is null ? remedy.Command : $"if {conditional}", $"{remedy}");
        }
    }

    [Fact]
    public void Only_a_remedy_writes_the_label()
    {
        IEnumerable<string> writers =
            from project in (string[])["Kcore.Client", "Kcore.Ctl", "Kcore.Daemon", "Kcore.Tofu", "Kcore.Transfers"]
            from path in Repository.Sources(project)
            let source = Repository.Read(path)
            where source.Contains("Next: ", StringComparison.Ordinal)
            from token in CSharpSyntaxTree.ParseText(source).GetRoot().DescendantTokens()
            where token.ValueText.Contains("Next: ", StringComparison.Ordinal)
            select path;

        Assert.Empty(writers);
    }

    [Theory]
    [InlineData("stop vm db", 412, $$"""{"code":"FailedPrecondition","message":"no","details":[],"next":"{{Removal}}"}""", $"\nIf {Gone}")]
    [InlineData("describe node n3", 200, DeadNode, $"\nIf {Gone}")]
    [InlineData("doctor", 200, $$"""{"checks":[{"name":"a","result":"failed","findings":[],"next":"{{Removal}}"}]}""", $"-> if {Gone}")]
    public void Advice_that_is_only_a_command_gets_its_condition(string typed, int status, string answer, string end)
    {
        (_, string output, string error) = Kctl.Against(_ => Reply(answer, status), typed.Split(' '));
        Assert.EndsWith(end, output + error, StringComparison.Ordinal);
    }

    [Fact]
    public void Json_keeps_the_command_and_adds_the_condition()
    {
        var problem = new Problem(ErrorCode.FailedPrecondition, "no", [], Remedy.Run(Removal));
        string json = JsonSerializer.Serialize(problem, Replies.Json.Problem);

        Assert.Contains($$"""
            "next":"{{Removal}}","action":{"command":"{{Removal}}","condition":"the node is gone for good"}
            """, json, StringComparison.Ordinal);
        Assert.EndsWith($$"""
            "next":"{{Removal}}","condition":"the node is gone for good"}
            """, Kctl.Against(_ => Reply(json, 412), "stop", "vm", "db", "-o", "json").Error.TrimEnd(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_condition_of_a_newer_daemon_counts_for_a_command_that_this_version_does_not_know() => Assert.Equal(
        "If it is empty (cannot be undone): kctl wipe a",
        JsonSerializer.Deserialize("""{"command":"kctl wipe a","condition":"it is empty"}""", Replies.Json.Remedy)!.Line());
}
