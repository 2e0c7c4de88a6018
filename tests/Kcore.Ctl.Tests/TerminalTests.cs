using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>A terminal gets colours, wrapped lines and plain words. A pipe gets the released layout.</summary>
public sealed partial class TerminalTests
{
    private const string Node = """
        {"summary":{"id":"aaaaaaaa11111111","name":"node-a","address":"10.0.0.1","status":"alive","role":"leader","version":"0.1.0"},
         "gossipPort":7946,"raftPort":7947,"epoch":1,"incarnation":7,"networks":[],"warnings":[]}
        """;

    private const string Usage = """
        {"nodes":[{"node":"node-a","processors":8,"cpu":2,"memoryBytes":68719476736,"usedMemoryBytes":17179869184,"diskBytes":1,
          "usedDiskBytes":1,"vmMemoryBytes":8589934592,"guests":[]}],"missing":[]}
        """;

    private const string Storages = """
        {"storages":[{"name":"default","node":"node-a","path":"/a","space":{"sizeBytes":107374182400,"freeBytes":64424509440}},
          {"name":"nas","node":"node-a","path":"/b","reason":"it is not mounted"},
          {"name":"other","node":"node-b","path":"/c"}],"missing":[]}
        """;

    private static readonly string Degraded = Samples.Status("\"node-bb is dead\"").Insert(1, """
        "summary":[
          {"id":"a","category":"failure","title":"node node-bb is dead, and its host does not answer ICMP echo","details":[],
           "action":{"command":"kctl node remove node-bb","condition":"the node is gone for good"},
           "vms":[{"name":"web","state":"down","text":"VM web is down",
             "action":{"command":"kctl restore vm web --schedule every-night"}}]},
          {"id":"b","category":"warning","title":"VMs run slowly","details":[]}],
        """);

    [GeneratedRegex("\u001b\\[[0-9]+m", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex Colour { get; }

    [Fact]
    public void Status_leaves_terms_commits_and_digests_to_the_wide_format()
    {
        Assert.Equal(
            """
            Health:   ok
            Node:     node-a, kcored 0.1.0
            Members:  2, 1 alive
              node-a   10.0.0.1         alive
              node-bb  10.0.0.2         dead
            Networks: 1, with 2 NICs on this node
            Quorum:   yes, leader node-a, no voter may fail

            """,
            OnTerminal(_ => Reply(Samples.Status()), "status"));

        string inPipe = Kctl.Against(_ => Reply(Samples.Status()), "status").Out;
        string wide = OnTerminal(_ => Reply(Samples.Status()), "status -o wide");
        Assert.Equal(inPipe.Replace("1 networks", "1 network", StringComparison.Ordinal), wide);
    }

    [Fact]
    public void Status_keeps_what_needs_attention()
    {
        string report = Samples.Status()
            .Replace("\"quorum\":true", "\"missing\":[\"node-bb\"],\"since\":\"2020-01-01T00:00:00Z\"", StringComparison.Ordinal)
            .Replace("\"member\"", "\"conflict\"", StringComparison.Ordinal)
            .Replace("false,\"refusals\":[]", "true,\"refusals\":[\"kbr-a exists\"]", StringComparison.Ordinal);

        Assert.Matches(
            ", deletions held\n  refused: kbr-a exists\nQuorum:   NO, missing node-bb for [0-9]+d\nCluster:  conflict\n$",
            OnTerminal(_ => Reply(report), "status"));
    }

    [Fact]
    public void Status_wraps_at_words_and_never_inside_a_command() => Assert.StartsWith(
        """
        Health:   degraded
          1 failure, 1 warning
          failure: node node-bb is dead, and its
            host does not answer ICMP echo
            VM web is down:
              kctl restore vm web --schedule every-night
            -> if the node is gone for good (cannot
              be undone): kctl node remove node-bb
          warning: VMs run slowly
        """,
        OnTerminal(_ => Reply(Degraded), "status", width: 44),
        StringComparison.Ordinal);

    [Theory]
    [InlineData(1)]
    [InlineData(20)]
    [InlineData(44)]
    [InlineData(80)]
    public void Colours_and_wrapping_change_no_word(int width)
    {
        string plain = OnTerminal(_ => Reply(Degraded), "status", width);
        string coloured = OnTerminal(_ => Reply(Degraded), "status", width, hasColours: true);

        Assert.Equal(WordsOf(OnTerminal(_ => Reply(Degraded), "status", width: null)), WordsOf(plain));
        Assert.Equal(plain, Colour.Replace(coloured, ""));
        Assert.All(
            ["\u001b[31mdegraded", "\u001b[31mfailure", "\u001b[33mwarning", "\u001b[32malive", "\u001b[31mdead"],
            state => Assert.Contains(state, coloured, StringComparison.Ordinal));

        static string[] WordsOf(string text) => text.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
    }

    [Theory]
    [InlineData("  -> apt-get install qemu-system-x86", "  -> apt-get install qemu-system-x86")]
    [InlineData("it is paused (kctl resume vm web)", "it is paused\n  (kctl resume vm web)")]
    [InlineData("see /var/lib/kcore-vm/web-01/disk0.raw now", "see\n  /var/lib/kcore-vm/web-01/disk0.raw\n  now")]
    public void Commands_and_paths_stay_in_one_line(string text, string expected)
    {
        using StringWriter screen = new() { NewLine = "\n" };
        using var terminal = new TerminalWriter(screen, hasColours: false, () => 20);

        Paragraph.Write(terminal, text);

        Assert.Equal(expected + "\n", screen.ToString());
    }

    [Fact]
    public void A_node_begins_with_its_VMs_memory_and_disks()
    {
        string text = OnTerminal(AnswerAboutNode, "describe node node-a");

        Assert.StartsWith(
            """
            Name:        node-a
            Status:      alive
            VMs:         2, 2 running
              Running: db, web
            Memory:      16.0 of 64.0 GiB used, 8.0 GiB given to VMs
            Disks:       2 storages
              default: 60.0 of 100.0 GiB free
              nas: cannot be read: it is not mounted
            CPUs:        8, 25% busy
            ID:
            """,
            text,
            StringComparison.Ordinal);
        Assert.DoesNotContain("Incarnation", text, StringComparison.Ordinal);
        Assert.Contains("Incarnation: 7", OnTerminal(AnswerAboutNode, "describe node node-a -o wide"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_pipe_gets_the_released_description_of_a_node_with_one_request()
    {
        using var daemon = new FakeDaemon(AnswerAboutNode);

        string text = Kctl.Run(daemon.Path, "describe", "node", "node-a").Out;

        Assert.Equal(
            "Name ID Address Status Host Path Role Version VXLAN Underlay Gossip port Raft port Epoch Incarnation Networks Warnings ",
            string.Join(' ', text.Split('\n').Select(line => line.Split(':')[0])));
        Assert.Single(daemon.Requests);
    }

    [Fact]
    public void A_node_is_described_also_if_its_load_is_not_known()
    {
        byte[] Answer(string request) => IsAboutNode(request) ? Reply(Node) : Reply(Samples.Problem("NotFound"), 404);

        Assert.Matches("VMs: +not known\nMemory: +not known\nDisks: +not known\n", OnTerminal(Answer, "describe node node-a"));
    }

    [Fact]
    public void A_dead_node_has_its_VMs_and_is_not_asked_for_its_load()
    {
        byte[] Answer(string request) =>
            IsAboutNode(request) ? Reply(Node.Replace("alive", "dead", StringComparison.Ordinal)) : AnswerAboutNode(request);

        Assert.Matches(": db, web\nMemory: +not known\nDisks: +not known\n", OnTerminal(Answer, "describe node node-a"));
    }

    [Theory]
    [InlineData("node drain node-a", "drained", "node 'node-a' is in maintenance mode\n")]
    [InlineData("node drain node-a --undo", "undrained", "node 'node-a' has left maintenance mode\n")]
    [InlineData("node leave", "left", "node 'node-a' has left the cluster\n")]
    public void A_change_of_a_node_has_the_words_of_the_web_UI(string command, string verb, string expected)
    {
        byte[] answer = Reply($$"""{"verb":"{{verb}}","kind":"Node","name":"node-a","node":"node-a"}""");

        Assert.StartsWith(expected, OnTerminal(_ => answer, command), StringComparison.Ordinal);
        Assert.StartsWith($"{verb} Node 'node-a'\n", Kctl.Against(_ => answer, command.Split(' ')).Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("get nodes", """[{"id":"a","name":"a","address":"","status":"alive","drained":true}]""", ",maintenance ", ",drained ")]
    [InlineData("get disks", """{"disks":[{"name":"old","node":"a","state":"Kept","path":"/a"}],"missing":[]}""", " Detached ", " Kept ")]
    [InlineData("move vm web --to b", """{"vm":{"verb":"moved","vm":{"name":"web","node":"b"}}}""", "' to node b", "' on node b")]
    public void Only_a_terminal_gets_other_words(string command, string answer, string onTerminal, string inPipe)
    {
        Assert.Contains(onTerminal, OnTerminal(_ => Reply(answer + "\n"), command), StringComparison.Ordinal);
        Assert.Contains(inPipe, Kctl.Against(_ => Reply(answer + "\n"), command.Split(' ')).Out, StringComparison.Ordinal);
    }

    private static bool IsAboutNode(string request) => request.StartsWith($"GET {Routes.Nodes}/", StringComparison.Ordinal);

    private static byte[] AnswerAboutNode(string request) => Reply(request.Split(' ', '?')[1] switch
    {
        Routes.Vms => $"[{Samples.Vm("db")},{Samples.Vm("elsewhere", "node-b")},{Samples.Vm("web")}]",
        Routes.Usage => Usage,
        Routes.Storages => Storages,
        _ => Node,
    });

    private static string OnTerminal(Func<string, byte[]> answer, string command, int? width = 80, bool hasColours = false)
    {
        using var daemon = new FakeDaemon(answer);
        using StringWriter screen = new() { NewLine = "\n" };
        using var terminal = new TerminalWriter(screen, hasColours, () => width);
        using var kctl = new Kctl { Output = terminal };
        ExitCode code = kctl.Invoke(daemon.Path, command.Split(' '));
        Assert.True(code is ExitCode.Done or ExitCode.Degraded, kctl.Error);
        return screen.ToString();
    }
}
