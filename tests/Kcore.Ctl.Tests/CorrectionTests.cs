using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Contracts;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Every misspelled command is answered with a complete command that exists.</summary>
public sealed class CorrectionTests
{
    private const string Missing = """{"code":"NotFound","message":"it does not exist","details":[],"next":"kctl get vms"}""";

    private const string Vms = """
        [{"id":"1","name":"web-01","cpu":2,"memoryBytes":1,"diskBytes":1,"state":"Running","node":"node-a"},
         {"id":"2","name":"database","cpu":2,"memoryBytes":1,"diskBytes":1,"state":"Running","node":"node-b"}]
        """;

    [Theory]
    // Verbs of other tools, and misspelled ones.
    [InlineData("lsit vms", "get vms")]
    [InlineData("gte vms", "get vms")]
    [InlineData("GET VMS", "get vms")]
    [InlineData("set db --cpus 2", "set vm db --cpus 2")]
    [InlineData("wait db --for stopped", "wait vm db --for stopped")]
    [InlineData("descibe vm web-01", "describe vm web-01")]
    [InlineData("reboot vm web-01", "restart vm web-01")]
    [InlineData("statsu", "status")]
    [InlineData("clustr status", "cluster status")]
    // Object first, as in docker and incus.
    [InlineData("vm start web-01", "start vm web-01")]
    [InlineData("vm strat web-01", "start vm web-01")]
    [InlineData("vm web-01", "describe vm web-01")]
    [InlineData("vm create web-01 --image ubuntu-24.04", "create vm web-01 --image ubuntu-24.04")]
    [InlineData("network", "get networks")]
    [InlineData("network private", "describe network private")]
    [InlineData("network reclam private", "network reclaim private")]
    // Commands of one word.
    [InlineData("run", "create vm --help")]
    [InlineData("run -it debian", "create vm --help")]
    [InlineData("run ubuntu-24.04", "create vm --help")]
    [InlineData("launch debian-13 db", "create vm --image debian-13 db")]
    [InlineData("exec -it web-01 bash", "ssh web-01 bash")]
    [InlineData("--socket /run/other.sock stp vm web-01", "stop vm web-01")]
    [InlineData("shell db", "ssh db")]
    [InlineData("drain", "node drain")]
    [InlineData("node undrain node-b", "node drain node-b --undo")]
    [InlineData("node undrain", "node drain --undo")]
    [InlineData("undrain node-b", "node drain --undo node-b")]
    [InlineData("migrate web-01", "move vm web-01")]
    [InlineData("join kcore2-abc", "cluster join kcore2-...")]
    // Objects of other tools, misspelled ones, and missing ones.
    [InlineData("get netwroks", "get networks")]
    [InlineData("copy db/before db-2", "clone vm db/before db-2")]
    [InlineData("get addresses", "get ips --help")]
    [InlineData("create nic web --network private", "attach nic web --network private")]
    [InlineData("delete nic web --network private", "detach nic web --network private")]
    [InlineData("move vm web-01 node-b", "move vm web-01 --to node-b")]
    // Flags.
    [InlineData("get networks --al", "get networks --all")]
    [InlineData("get networks -all", "get networks --all")]
    [InlineData("get networks —all", "get networks --all")]
    [InlineData("create vm web-01 --imag=debian-13", "create vm web-01 --image=debian-13")]
    [InlineData("create vm --name web-01 --image debian-13 --ram 4G", "create vm web-01 --image debian-13 --memory 4G")]
    [InlineData("create network lab --gateway 10.1.1.1/24 --mask 24", "create network lab --gateway-ip 10.1.1.1/24 --internal-netmask 24")]
    [InlineData("create network lab --gateway-ip 10.1.1.1 --isolated yes", "create network lab --gateway-ip 10.1.1.1 --isolated=true")]
    [InlineData("move vm web-01 --node node-b", "move vm web-01 --to node-b")]
    [InlineData("get help", "get --help")]
    [InlineData("network help", "network --help")]
    [InlineData("help lst", "get --help")]
    public void A_half_correct_command_leads_to_the_right_one(string typed, string meant)
    {
        (ExitCode code, string output, string error) = Kctl.Run("/nowhere", typed.Split(' '));
        Assert.Equal((ExitCode.Usage, ""), (code, output));
        Assert.EndsWith($"Did you mean: kctl {meant}\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("delete db-02 --force", "delete vm db-02 --force")]
    [InlineData("destroy vm web-01 --force", "delete vm web-01 --force")]
    [InlineData("network rm private", "delete network private")]
    [InlineData("remove node node-b", "node remove node-b")]
    [InlineData("node delete node-b", "node remove node-b")]
    [InlineData("delete node node-b", "node remove node-b")]
    public void A_guess_that_cannot_be_undone_has_its_condition(string typed, string meant) =>
        Assert.Matches($@"\nIf .* \(cannot be undone\): kctl {meant}\n$", Kctl.Run("/nowhere", typed.Split(' ')).Error);

    [Fact]
    public void A_similar_name_is_not_deleted_without_a_condition() => Assert.EndsWith(
        "\nIf nobody needs it any more (cannot be undone): kctl delete network private --target-node node-a\n",
        Kctl.Against(Answer, "delete", "network", "private", "--target-node", "nde-a").Error,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("get", "  networks   List networks.\n", "Next: kctl get --help\n")]
    [InlineData("cluster", "  token", "Next: kctl cluster --help\n")]
    [InlineData("delete", "  vm        Delete VMs", "Next: kctl delete --help\n")]
    [InlineData("create", "  network   Create a network for guests, on all nodes (vxlan, or bridge with --all-nodes) or", "Next: kctl create --help\n")]
    [InlineData("cluster set", "  encryption", "Next: kctl cluster set --help\n")]
    [InlineData("frobnicate", "\n  Hosts and the cluster: node, cluster, ", "Next: kctl --help\n")]
    [InlineData("get frobnications", "  networks   List networks.\n", "Next: kctl get --help\n")]
    public void Without_a_similar_command_the_possible_ones_are_listed(string typed, string choice, string next)
    {
        (ExitCode code, _, string error) = Kctl.Run("/nowhere", typed.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains(choice, error, StringComparison.Ordinal);
        Assert.Contains(next, error, StringComparison.Ordinal);
        Assert.DoesNotContain("Required command", error, StringComparison.Ordinal);
    }

    [Fact]
    public void The_message_names_what_was_typed() =>
        Assert.Equal(
            "Error: InvalidArgument: there is no command 'kctl vm'\nDid you mean: kctl start vm db\n",
            Kctl.Run("/nowhere", "vm", "start", "db").Error);

    [Fact]
    public void Json_has_the_suggested_command_as_it_is_run() => Assert.Equal(
        """{"code":"InvalidArgument","message":"there is no command 'kctl lsit'","details":[],"next":"kctl get vms -o json"}""" + "\n",
        Kctl.Run("/nowhere", "lsit", "vms", "-o", "json").Error);

    [Fact]
    public void A_suggestion_can_be_pasted_and_holds_no_secret()
    {
        Assert.EndsWith(
            "Did you mean: kctl describe vm 'it'\\''s'\n", Kctl.Run("/nowhere", "descibe", "vm", "it's").Error, StringComparison.Ordinal);
        Assert.EndsWith(
            "Did you mean: kctl cluster join kcore2-...\n", Kctl.Run("/nowhere", "join", "kcore1-abc", "def").Error,
            StringComparison.Ordinal);
        Assert.DoesNotContain("BEGIN", Kctl.Run("/nowhere", "create", "vm", "a", "--image", "b", "--shkey", "-----BEGIN KEY-----\n" + new string('a', 100)).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("describe vm wbe-01", "kctl describe vm web-01")]
    [InlineData("describe vm web-1", "kctl describe vm web-01")]
    [InlineData("start vm databse", "kctl start vm database")]
    [InlineData("stop vm databse@node-b --force", "kctl stop vm database@node-b --force")]
    [InlineData("-o wide show net privat", "kctl describe network -o wide private")]
    [InlineData("describe network privat", "kctl describe network private")]
    [InlineData("get ips --network=privte", "kctl get ips --network=private")]
    [InlineData("attach nic web --network privat", "kctl attach nic web --network private")]
    [InlineData("detach nic wbe --network private", "kctl detach nic web --network private")]
    [InlineData("describe node nod-a", "kctl describe node node-a")]
    [InlineData("move vm web-01 --to noed-b", "kctl move vm web-01 --to node-b")]
    // Other numbers are other objects.
    [InlineData("delete vm web-02", null)]
    [InlineData("describe vm something", null)]
    public void A_name_that_does_not_exist_leads_to_the_closest_one(string typed, string? meant)
    {
        (ExitCode code, _, string error) = Kctl.Against(Answer, typed.Split(' '));
        Assert.Equal(ExitCode.NotFound, code);
        Assert.Equal($"Error: NotFound: it does not exist\n{(meant is null ? "Next: kctl get vms" : $"Did you mean: {meant}")}\n", error);
    }

    [Fact]
    public void After_two_dashes_a_name_may_begin_with_one()
    {
        using var daemon = new FakeDaemon(_ => Reply(Missing, 404));
        Assert.Equal(ExitCode.Usage, Kctl.Run(daemon.Path, "describe", "vm", "--jsn").Code);
        Assert.Empty(daemon.Requests);
        Assert.Equal(ExitCode.NotFound, Kctl.Run(daemon.Path, "describe", "vm", "--", "-x").Code);
    }

    [Theory]
    [InlineData("--isolated=YES", true)]
    [InlineData("--isolated=on", true)]
    [InlineData("--isolated=True", true)]
    [InlineData("--isolated=Off", false)]
    public void Flags_take_yes_and_no(string flag, bool isolated)
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.Receipt));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "create", "network", " private ", flag, "-o", "JSON").Code);
        Assert.Equal(isolated, daemon.LastBody.Contains("\"isolated\":true", StringComparison.Ordinal));
        Assert.Contains("\"name\":\"private\"", daemon.LastBody, StringComparison.Ordinal);
    }

    [Fact]
    public void If_the_names_cannot_be_listed_the_answer_of_the_daemon_stays()
    {
        (ExitCode code, _, string error) = Kctl.Against(_ => Reply(Missing, 404), "describe", "vm", "wbe-01");
        Assert.Equal((ExitCode.NotFound, "Error: NotFound: it does not exist\nNext: kctl get vms\n"), (code, error));
    }

    [Theory]
    [InlineData("ls vm", "GET /v1/vms")]
    [InlineData("ls net", "GET /v1/networks")]
    [InlineData("ls no", "GET /v1/nodes")]
    [InlineData("get ni", "GET /v1/nics")]
    [InlineData("show vms web-01", "GET /v1/vms/web-01")]
    [InlineData("show net private", "GET /v1/networks/private")]
    [InlineData("rm vm web-01", "DELETE /v1/vms/web-01")]
    [InlineData("delete net private", "DELETE /v1/networks/private")]
    [InlineData("net reclaim private", "POST /v1/networks/private/reclaim")]
    [InlineData("detach ni web --network private", "DELETE /v1/nics/private/web")]
    public void Short_names_ask_the_same(string typed, string request)
    {
        using var daemon = new FakeDaemon(_ => Reply("[]"));
        Kctl.Run(daemon.Path, typed.Split(' '));
        Assert.Equal(request, daemon.Requests[0]);
    }

    [Fact]
    public void Help_is_a_command_too()
    {
        (ExitCode code, string output, _) = Kctl.Run("/nowhere", "help", "create", "vm");
        Assert.Equal((ExitCode.Done, Kctl.Run("/nowhere", "create", "vm", "--help").Out), (code, output));
        Assert.Equal(Kctl.Run("/nowhere", "--help").Out, Kctl.Run("/nowhere", "help").Out);
    }

    [Fact]
    public void Every_command_has_one_to_three_examples_that_the_parser_accepts()
    {
        using var kctl = new Kctl();
        RootCommand root = kctl.Commands();
        foreach (Command command in Below(root).Prepend(root))
        {
            string[] examples = [.. Commands.Help.CommandWithExamples.Of(command)];
            Assert.True(examples.Length is >= 1 and <= 3, $"{command.Name} has {examples.Length} examples: {string.Join("; ", examples)}");
            foreach (string example in examples)
            {
                string line = example.Split('|', '>').Select(part => part.Trim()).First(part => part.StartsWith("kctl ", StringComparison.Ordinal));
                ParseResult parsed = root.Parse([.. CommandLineParser.SplitCommandLine(line).Skip(1)]);
                Assert.True(parsed.Errors.Count == 0 && parsed.CommandResult.Command.Subcommands.Count == 0, example);
                Assert.True(command.Subcommands.Count > 0 || parsed.CommandResult.Command == command, $"{example} is no example of {command.Name}");
            }
        }
    }

    private static IEnumerable<Command> Below(Command command) => command.Subcommands.SelectMany(c => Below(c).Prepend(c));

    private static byte[] Answer(string request) => request switch
    {
        "GET /v1/vms" => Reply(Vms),
        "GET /v1/networks?all=true" => Reply(Samples.Networks),
        "GET /v1/nodes" => Reply(Samples.Nodes),
        "GET /v1/nics" => Reply($"[{Samples.Nic}]"),
        _ => Reply(Missing, Problem.StatusOf(ErrorCode.NotFound)),
    };
}
