using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Commands that wait for a change, and commands that show one object of a list.</summary>
public sealed class WatchingTests
{
    private const string Nics = """
        [{"name":"web","network":"a","node":"node-a","mac":"52:54:00:00:00:01","address":"10.1.0.2/24","gateway":"10.1.0.1","mtu":1450,"device":"tap-1","bridge":"kbr-a","attachmentId":"1","state":"Ready"},
         {"name":"db","network":"a","node":"node-b","mac":"52:54:00:00:00:02","address":"10.1.0.3/24","gateway":"10.1.0.1","mtu":1450,"device":"tap-2","bridge":"kbr-a","attachmentId":"2","state":"Ready"},
         {"name":"db","network":"b","node":"node-b","mac":"52:54:00:00:00:03","address":"10.2.0.3/24","gateway":"10.2.0.1","mtu":1450,"device":"tap-3","bridge":"kbr-b","attachmentId":"3","state":"Ready","later":1}]
        """;

    private const string Events = """
        {"sequence":7,"time":"2020-01-01T00:00:00Z","type":"MemberDead","node":"bbbbbbbb222222220000000000000000","reporter":"node-a","message":"node bbbbbbbb is dead","details":{}}
        {"sequence":8,"time":"2020-01-01T00:00:01Z","type":"MemberAlive","node":"node-a","reporter":"node-a","message":"back","details":{}}

        """;

    [Fact]
    public void A_watched_list_is_printed_again_only_after_a_change()
    {
        int asked = 0;
        using var daemon = new FakeDaemon(_ => Reply(++asked < 4 ? Samples.Vms.Replace("2025-12-30", "2025-12-31T23:59:50Z\",\"x\":\"", StringComparison.Ordinal) : "[]"));
        Kctl? kctl = null;
        kctl = new Kctl { OnPause = () => (asked < 6 ? () => { } : (Action)(() => kctl!.Interrupt.Cancel()))() };
        using (kctl)
        {
            Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "get", "vms", "--watch"));
            Assert.Equal(1, kctl.Out.Split("web-01").Length - 1);
            Assert.Contains("\n\n", kctl.Out, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Waiting_ends_with_the_state_or_after_the_time()
    {
        int asked = 0;
        using var daemon = new FakeDaemon(_ => Reply(Samples.Vms.Replace("\"Running\"", ++asked < 3 ? "\"Starting\"" : "\"Running\"", StringComparison.Ordinal)));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "wait", "vm", "web-01").Code);
        Assert.Equal(3, asked);

        (ExitCode code, _, string error) = Kctl.Run(daemon.Path, "wait", "vm", "web-01", "--for", "deleted", "--timeout", "3s");
        Assert.Equal(ExitCode.TimedOut, code);
        Assert.Contains("vm 'web-01' is Running, not deleted, after 3 s", error, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "wait", "vm", "gone", "--for", "deleted").Code);
        Assert.Equal(ExitCode.NotFound, Kctl.Run(daemon.Path, "wait", "vm", "gone").Code);
        Assert.Equal(ExitCode.Usage, Kctl.Run(daemon.Path, "wait", "vm", "web-01", "--for", "bogus").Code);
    }

    [Fact]
    public void One_NIC_is_found_by_name_and_network()
    {
        Assert.Contains("Address: 10.1.0.2/24\n", Kctl.Against(_ => Reply(Nics), "describe", "nic", "web").Out, StringComparison.Ordinal);
        Assert.Contains("later", Kctl.Against(_ => Reply(Nics[..(Nics.IndexOf('{', StringComparison.Ordinal))] + Nics[Nics.LastIndexOf('{')..]), "get", "nic", "db", "-o", "json").Out, StringComparison.Ordinal);

        (ExitCode ambiguous, _, string error) = Kctl.Against(_ => Reply(Nics), "get", "nics", "db");
        Assert.Equal((ExitCode.Usage, true), (ambiguous, error.Contains("2 networks have a NIC 'db'", StringComparison.Ordinal)));
        Assert.Equal(ExitCode.NotFound, Kctl.Against(_ => Reply(Nics), "get", "nics", "mail").Code);
    }

    [Theory]
    [InlineData("is dead", "back", "events", "--since", "87600h")]
    [InlineData("back", "is dead", "events", "--tail", "1", "--since", "87600h")]
    [InlineData("", "back", "get", "events", "--since", "5m")]
    public void Events_are_chosen_by_age_and_number(string shown, string hidden, params string[] words)
    {
        (ExitCode code, string output, _) = Kctl.Against(line => line.Contains("nodes", StringComparison.Ordinal) ? Reply(Samples.Nodes) : Reply(Events), words);
        Assert.Equal(ExitCode.Done, code);
        Assert.Contains(shown, output, StringComparison.Ordinal);
        if (words.Contains("1") || words.Contains("5m"))
        {
            Assert.DoesNotContain(hidden, output, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("1", "GET /v1/events?since=7")]
    [InlineData("2", "GET /v1/events")]
    public void The_last_events_are_read_without_the_older_ones_unless_the_list_has_too_few(string count, string request)
    {
        string recent = $$"""{"events":[{{Events.Split('\n')[1]}}],"missing":[]}""";
        using var daemon = new FakeDaemon(line => Reply(
            line.Contains("nodes", StringComparison.Ordinal) ? Samples.Nodes
            : line.Contains("recent", StringComparison.Ordinal) ? recent : Events));

        (_, string output, _) = Kctl.Run(daemon.Path, "events", "--tail", count);

        Assert.Contains(request, daemon.Requests);
        Assert.Contains("back", output, StringComparison.Ordinal);
        Assert.Equal(count == "2", output.Contains("is dead", StringComparison.Ordinal));
    }

    [Fact]
    public void Events_of_all_nodes_are_chosen_like_those_of_one_and_missing_nodes_are_named()
    {
        string report = $$"""{"events":[{{Events.Trim().Replace("}\n{", "},{", StringComparison.Ordinal)}}],"missing":["node c is dead"]}""";
        (ExitCode code, string output, string error) = Kctl.Against(
            line => Reply(line.Contains("/v1/events/recent?all=true", StringComparison.Ordinal) ? report : Samples.Nodes), "events", "--all-nodes", "--tail", "1");
        Assert.Equal((ExitCode.Partial, "node c is dead\n"), (code, error));
        Assert.Contains("back", Assert.Single(output.Split('\n', StringSplitOptions.RemoveEmptyEntries)), StringComparison.Ordinal);
        Assert.Equal(ExitCode.Usage, Kctl.Against(_ => Reply(report), "events", "--all-nodes", "--since", "7").Code);
    }

    [Fact]
    public void Events_name_nodes_instead_of_their_ids()
    {
        string nodes = Samples.Nodes.Replace("bbbbbbbb22222222", "bbbbbbbb222222220000000000000000", StringComparison.Ordinal);
        string output = Kctl.Against(line => Reply(line.Contains("nodes", StringComparison.Ordinal) ? nodes : Events), "events").Out;
        Assert.DoesNotContain("bbbbbbbb", output, StringComparison.Ordinal);
    }
}
