using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class ClusterCommandTests
{
    [Fact]
    public void Keys_are_shown_with_who_holds_and_uses_them()
    {
        (ExitCode code, string output, _) = Kctl.Against(_ => Reply(Samples.Keys), "cluster", "keys");

        Assert.Equal(ExitCode.Done, code);
        Assert.Equal(
            """
            KEY       GENERATION  STATE     HELD BY  USED BY  ACTIVE   RETIRES
            885b6818           0  retiring        2        0  -        in 325d
            93ee502d           1  active          2        2  in 324d  -

            NODE    STATUS  HOLDS              USES
            node-a  alive   885b6818 93ee502d  93ee502d
            node-b  dead    -                  -
            note: node node-b is dead

            """,
            output);
    }

    [Fact]
    public void Status_names_the_nodes_to_upgrade_and_is_no_failure_for_it()
    {
        string report = Samples.Cluster.Replace("\"degraded\":[\"voter node-c is silent\"]", "\"olderNodes\":[\"node-b runs version 0.1.0\"],\"degraded\":[]", StringComparison.Ordinal);
        (ExitCode code, string output, _) = Kctl.Against(_ => Reply(report), "cluster", "status");

        Assert.Equal(ExitCode.Done, code);
        Assert.Contains("Upgrade:   1 node runs an older version\n  node-b runs version 0.1.0\n", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("{\"retireAfterSeconds\":90}", "--retire-after", "90s")]
    [InlineData("{\"retireAfterSeconds\":2592000}", "--retire-after", "720h")]
    public void A_rotation_is_asked_for_with_its_overlap(string body, params string[] flags)
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.Keys));

        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, ["cluster", "rotate-key", .. flags]).Code);
        Assert.Equal(["POST /v1/cluster/keys"], daemon.Requests);
        Assert.Equal(body, daemon.LastBody);
    }

    [Fact]
    public void An_overlap_that_is_none_is_refused_before_anybody_is_asked()
    {
        (ExitCode code, _, string error) = Kctl.Against(_ => Reply(Samples.Keys), "cluster", "rotate-key", "--retire-after", "800h");

        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains("720h", error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_token_is_printed_alone_and_handed_on_as_it_is()
    {
        Assert.Equal("kcore2-abc\n", Kctl.Against(_ => Reply("""{"token":"kcore2-abc"}"""), "cluster", "token").Out);
        using var daemon = new FakeDaemon(_ => Reply("""{"verb":"joining","kind":"Cluster","name":"c1","node":"node-a"}"""));

        (ExitCode code, string output, _) = Kctl.Run(daemon.Path, "cluster", "join", " kcore2-abc ");
        Assert.Equal((ExitCode.Done, "joining Cluster 'c1' on node node-a\n"), (code, output));
        Assert.Equal("""{"token":"kcore2-abc"}""", daemon.LastBody);
        Assert.Equal(ExitCode.Usage, Kctl.Run(daemon.Path, "cluster", "join").Code);
    }

    [Theory]
    [InlineData("", "kcore2-ab", "cd")]
    [InlineData("", " kcore2-a\r\n  b cd\n")]
    [InlineData("kcore2-ab\r\n cd\n", "-")]
    public void Blanks_and_line_breaks_in_a_token_do_not_matter(string input, params string[] words)
    {
        using var daemon = new FakeDaemon(_ => Reply("""{"verb":"joining","kind":"Cluster","name":"c1","node":"node-a"}"""));
        using var kctl = new Kctl { Input = input };
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, ["cluster", "join", .. words]));
        Assert.Equal("""{"token":"kcore2-abcd"}""", daemon.LastBody);
    }

    [Theory]
    [InlineData("{\"encryption\":\"wireguard\"}", "wireguard")]
    [InlineData("{}")]
    public void What_new_networks_are_encrypted_with_is_asked_as_it_was_typed(string body, params string[] how)
    {
        using var daemon = new FakeDaemon(_ => Reply("""{"verb":"set","kind":"DefaultEncryption","name":"wireguard","node":"node-a"}"""));
        (ExitCode code, string output, _) = Kctl.Run(daemon.Path, ["cluster", "set", "encryption", .. how]);
        Assert.Equal((ExitCode.Done, "set: encryption wireguard for new vxlan networks\n"), (code, output));
        Assert.Equal(["POST /v1/cluster/settings"], daemon.Requests);
        Assert.Equal(body, daemon.LastBody);
    }

    [Fact]
    public void The_range_of_the_nodes_addresses_is_asked_for_as_it_was_typed()
    {
        using var daemon = new FakeDaemon(_ => Reply("""{"verb":"set","kind":"TransitRange","name":"172.30.0.0/18","node":"node-a"}"""));
        (ExitCode code, string output, _) = Kctl.Run(daemon.Path, ["cluster", "set", "transit-range", "172.30.0.0/18"]);
        Assert.Equal((ExitCode.Done, "set: transit range 172.30.0.0/18\n"), (code, output));
        Assert.Equal("""{"transitRange":"172.30.0.0/18"}""", daemon.LastBody);
    }

    [Fact]
    public void Neighbours_are_listed_with_whose_they_are()
    {
        (_, string output, _) = Kctl.Against(_ => Reply(Samples.Neighbours), "discover");

        Assert.Equal(
            """
            ID        ADDRESS   KEY               OURS  CLUSTER   HEARD
            bbbbbbbb  10.0.0.2  8899aabbccddeeff  no    01234567  in 324d

            """,
            output);
    }
}
