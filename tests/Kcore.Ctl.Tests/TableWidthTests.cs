using System.Collections.Immutable;
using Kcore.Ctl.Output;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Tables with ordinary names fit into a terminal of 80 columns.</summary>
public sealed class TableWidthTests
{
    private const string Ips = """
        {"network":"private","type":"vxlan","subnet":"10.250.0.0/24","size":253,"used":1,"free":252,"next":"10.250.0.3","confirmed":true,"logIndex":9,"reserved":[],"parked":[],
         "leases":[{"address":"10.250.0.2","nic":"web-01","node":"node-a","nodeId":"aaaaaaaa11111111","mac":"52:54:00:01:02:03","state":"held"}]}
        """;

    private const string Images = """
        [{"name":"ubuntu-24.04","sha256":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855","state":"Ready","sizeBytes":626548736,"source":"https://example.org/i","node":"node-a","pulledAt":"2026-01-01T00:00:00Z"}]
        """;

    private const string Usage = """
        {"nodes":[{"node":"node-a","processors":16,"cpu":12.5,"memoryBytes":67430760448,"usedMemoryBytes":27430760448,"diskBytes":967430760448,"usedDiskBytes":27430760448,
          "vmMemoryBytes":34359738368,
          "guests":[{"name":"web-01","cpu":1.02,"processors":2,"memoryBytes":2147483648,"received":1234567.8,"sent":123456,"dropped":0.2}]}],"missing":[]}
        """;

    public static TheoryData<string, string> Tables => new()
    {
        { "get networks", Samples.Networks },
        { "get nodes", Samples.Nodes },
        { "get nics", $"[{Samples.Nic.Replace("\"web\"", "\"web-01\"", StringComparison.Ordinal)}]" },
        { "get vms", $"[{Samples.Vm("web-01")}]" },
        { "get images", Images },
        { "get ips --network private", Ips },
        { "cluster status", Samples.Cluster },
        { "cluster keys", Samples.Keys },
        { "discover", Samples.Neighbours },
        { "top", Usage },
        { "top nodes", Usage },
    };

    [Theory]
    [MemberData(nameof(Tables))]
    public void A_table_fits_into_80_columns(string command, string answer)
    {
        (ExitCode code, string text, string error) = Kctl.Against(_ => Reply(answer), command.Split(' '));
        Assert.True(code is ExitCode.Done or ExitCode.Degraded, error);
        Assert.All(text.Split('\n'), line => Assert.True(line.Length <= 80, $"{line.Length} columns: {line}"));
    }

    [Fact]
    public void Times_are_ages_and_exact_in_the_wide_format()
    {
        const string Event = """{"sequence":7,"time":"2026-01-01T00:00:00Z","type":"NetworkCreated","node":"node-a","network":"private","message":"network 'private' created"}""";
        Assert.Matches("^[0-9]+[smhd] +NetworkCreated +node-a +network 'private' created\n$", Kctl.Against(_ => Reply(Event + "\n"), "events").Out);
        Assert.StartsWith("2026-01-01T00:00:00.000000Z  NetworkCreated", Kctl.Against(_ => Reply(Event + "\n"), "events", "-o", "wide").Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(-5, "0s")]
    [InlineData(0, "0s")]
    [InlineData(119, "119s")]
    [InlineData(120, "2m")]
    [InlineData(7_199, "119m")]
    [InlineData(7_200, "2h")]
    [InlineData(172_799, "47h")]
    [InlineData(172_800, "2d")]
    public void An_age_has_its_largest_unit(int seconds, string text) => Assert.Equal(text, TimeText.Age(TimeSpan.FromSeconds(seconds)));

    [Theory]
    [InlineData(-10, "10m", "10m ago")]
    [InlineData(1, "0s", "0s ago")]
    [InlineData(600, "in 10h", "dated 10h in the future")]
    public void A_date_in_the_future_has_no_age(int minutes, string cell, string phrase)
    {
        DateTimeOffset now = DateTimeOffset.UnixEpoch, date = now.AddMinutes(minutes);

        Assert.Equal((cell, phrase), (new TimeText(now, IsExact: false).Of(date), TimeText.Ago(date, now)));
    }

    [Fact]
    public void Busy_processors_are_a_share_of_those_that_the_guest_or_the_node_has()
    {
        Assert.Contains(" 51% ", Kctl.Against(_ => Reply(Usage), "top").Out, StringComparison.Ordinal);
        Assert.Contains(" 78% ", Kctl.Against(_ => Reply(Usage), "top", "nodes").Out, StringComparison.Ordinal);
    }

    [Fact]
    public void Nodes_have_their_memory_the_free_part_and_that_of_their_VMs_in_GiB() => Assert.Matches(
        "MEMORY +FREE +VM-MEMORY .*\n.* 62.8 GiB +37.3 GiB +32.0 GiB ", Kctl.Against(_ => Reply(Usage), "top", "hosts").Out);

    [Fact]
    public void A_terminal_gets_shorter_names_but_a_file_and_the_wide_format_do_not()
    {
        const string Name = "customer-portal-production-web-01";
        using var daemon = new FakeDaemon(_ => Reply($"[{Samples.Vm(Name)}]"));
        string On(int? width, params string[] more)
        {
            using StringWriter text = new() { NewLine = "\n" };
            using var terminal = new TerminalWriter(text, hasColours: false, () => width);
            using var kctl = new Kctl { Output = terminal };
            Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, ["get", "vms", .. more]));
            return text.ToString();
        }

        Assert.All(On(80).Split('\n'), line => Assert.True(line.Length <= 80, line));
        Assert.Matches("customer-[a-z-]+…[a-z-]+-web-01 ", On(80));
        Assert.All([On(null), On(40, "-o", "wide"), Kctl.Run(daemon.Path, "get", "vms").Out], text => Assert.Contains(Name, text, StringComparison.Ordinal));
    }

    [Fact]
    public void Problems_are_red_only_on_a_terminal_with_colours()
    {
        ImmutableArray<Column> columns = [new("NAME"), new("STATE")];
        ImmutableArray<string>[] rows = [["a", "Ready"], ["b", "Failed"]];
        using StringWriter plain = new() { NewLine = "\n" }, terminal = new() { NewLine = "\n" };
        using var coloured = new TerminalWriter(terminal, hasColours: true, () => null);
        Table.Write(plain, columns, rows);
        Table.Write(coloured, columns, rows);
        Assert.Equal("NAME  STATE\na     Ready\nb     Failed\n", plain.ToString());
        Assert.Equal("NAME  STATE\na     Ready\nb     \u001b[31mFailed\u001b[0m\n", terminal.ToString());
    }
}
