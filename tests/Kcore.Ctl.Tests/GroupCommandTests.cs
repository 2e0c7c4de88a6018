using Kcore.Transfers.Manifests;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class GroupCommandTests
{
    private const string List = """[{"name":"db","nics":2,"spec":{"name":"db","members":["db-*"],"allow":["web:5432","any:53/udp"]}}]""";

    private const string Detail = """
        {"name":"db","spec":{"name":"db","members":["db-*"],"allow":["web:5432"]},
         "members":[{"name":"db-01","network":"private","address":"10.250.0.2","node":"node-a"}],
         "rules":[{"rule":"web:5432","admitted":7}],
         "refused":[{"group":"db","from":"web-03","at":"db-01","port":"tcp 22","times":14,"last":"2026-12-22T12:03:00+00:00","next":"kctl set group db --allow web:22"}],
         "unanswered":["node node-c is dead"]}
        """;

    [Theory]
    [InlineData("create group db --member db-* --allow web:5432 --allow 192.0.2.0/24:22", """{"name":"db","members":["db-*"],"allow":["web:5432","192.0.2.0/24:22"]}""")]
    [InlineData("create group db --member db-* --allow none", """{"name":"db","members":["db-*"],"allow":[]}""")]
    [InlineData("create group web --member web-*", """{"name":"web","members":["web-*"]}""")]
    [InlineData("create group web --member web-* --outgoing db:5432 --outgoing any:443", """{"name":"web","members":["web-*"],"outgoing":["db:5432","any:443"]}""")]
    [InlineData("create group web --member web-* --outgoing none", """{"name":"web","members":["web-*"],"outgoing":[]}""")]
    [InlineData("set group db --outgoing any:443", """{"name":"db","members":["db-*"],"allow":["web:5432","any:53/udp"],"outgoing":["any:443"]}""")]
    [InlineData("set group db --allow web:22", """{"name":"db","members":["db-*"],"allow":["web:5432","any:53/udp","web:22"]}""")]
    [InlineData("set group db --disallow any:53/udp --member backup", """{"name":"db","members":["db-*","backup"],"allow":["web:5432"]}""")]
    [InlineData("set group db --allow None", """{"name":"db","members":["db-*"],"allow":[]}""")]
    [InlineData("set group db --remove-member db-*", """{"name":"db","members":[],"allow":["web:5432","any:53/udp"]}""")]
    public void A_command_sends_the_whole_group(string command, string body)
    {
        using var daemon = new FakeDaemon(request => Reply(request.StartsWith("GET", StringComparison.Ordinal) ? List : Samples.Receipt));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, command.Split(' ')).Code);
        Assert.Equal(body, daemon.LastBody);
    }

    [Theory]
    [InlineData("set group db")]
    [InlineData("set group db --disallow web:1")]
    [InlineData("set group db --remove-outgoing any:443")]
    [InlineData("set group other --allow web:1")]
    public void What_does_not_exist_is_refused(string command) => Assert.NotEqual(ExitCode.Done, Kctl.Against(_ => Reply(List), command.Split(' ')).Code);

    [Fact]
    public void Groups_are_listed_and_described()
    {
        Assert.Equal("NAME  MEMBERS  NICS  ALLOWED\ndb    db-*        2  web:5432 any:53/udp\n", Kctl.Against(_ => Reply(List), "get", "groups").Out);

        string text = Kctl.Against(_ => Reply(Detail), "describe", "group", "db").Out;
        Assert.Contains("db-01   private  10.250.0.2  node-a\n", text, StringComparison.Ordinal);
        Assert.Contains("web:5432         7\n", text, StringComparison.Ordinal);
        Assert.Contains("  kctl set group db --allow web:22\n", text, StringComparison.Ordinal);
        Assert.Contains("Counts are missing: node node-c is dead\n", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("allow:\n    # - web:5432", """{"name":"db","allow":[]}""")]
    [InlineData("allow: null", """{"name":"db","allow":[]}""")]
    [InlineData("outgoing:\n    # - any:443", """{"name":"db","outgoing":[]}""")]
    [InlineData("members: [db-*]", """{"name":"db","members":["db-*"]}""")]
    public void A_list_of_rules_without_entries_allows_nothing(string field, string body)
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.Receipt));
        using var kctl = new Kctl { Input = $"kind: Group\nmetadata:\n  name: db\nspec:\n  {field}\n" };

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "apply", "-f", "-"));
        Assert.Equal(body, daemon.LastBody);
    }

    [Fact]
    public void The_YAML_of_a_group_is_a_manifest()
    {
        Manifest.Group group = Assert.IsType<Manifest.Group>(Assert.Single(ManifestFile.Parse("f", Kctl.Against(_ => Reply(List), "get", "groups", "-o", "yaml").Out)));
        Assert.Equal("db", group.Name);
        Assert.Equal(["web:5432", "any:53/udp"], group.Request.Allow!.Value.AsEnumerable());
    }
}
