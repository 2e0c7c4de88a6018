using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Transfers.Manifests;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>How kctl reads and shows the labels, the description and the password of a VM.</summary>
public sealed class VmLabelTests
{
    private static readonly string Vms = $"""
        [{Vm("db", "\"labels\":{\"env\":\"prod\",\"sql\":\"\"},\"protected\":true,\"description\":\"Orders of the shop\"")},
         {Vm("mail", "\"protected\":false")}, {Vm("web", "\"labels\":{\"env\":\"test\"}")}]
        """;

    [Theory]
    [InlineData("-l env=prod", "db")]
    [InlineData("--selector env==prod", "db")]
    [InlineData("-l env", "db web")]
    [InlineData("-l env!=prod", "mail web")]
    [InlineData("-l env,sql", "db")]
    [InlineData("--label env=test -l sql", "")]
    [InlineData("-l Env=prod", "")]
    public void Labels_select_VMs(string flags, string names) => Assert.Equal(
        names, Kctl.Against(_ => Reply(Vms), ["get", "vms", "-o", "name", .. flags.Split(' ')]).Out.Replace('\n', ' ').Trim());

    [Theory]
    [InlineData("")]
    [InlineData("env=prod,")]
    [InlineData("=prod")]
    [InlineData("env in (prod)")]
    [InlineData("env=a!=b")]
    public void A_selector_that_is_not_understood_selects_nothing(string selector)
    {
        (ExitCode code, string output, _) = Kctl.Against(_ => Reply(Vms), "get", "vms", "-o", "name", "-l", selector);
        Assert.Equal((ExitCode.Usage, ""), (code, output));
    }

    [Fact]
    public void The_wide_table_has_protection_labels_and_description()
    {
        string[] lines = Kctl.Against(_ => Reply(Vms), "get", "vms", "-o", "wide").Out.Split('\n');
        Assert.Matches("PROTECTED +LABELS +DESCRIPTION$", lines[0]);
        Assert.Matches(" yes +env=prod,sql +Orders of the shop$", lines[1]);
        Assert.Matches(" not now +- +-$", lines[2]);
        Assert.Matches(" - +env=test +-$", lines[3]);
    }

    [Theory]
    [InlineData("", null)]
    [InlineData(", labels: {}", "")]
    [InlineData(", labels: ", "")]
    [InlineData(", labels: {cost_centre: 4711, on: yes, web: }", "cost_centre=4711,on=yes,web")]
    [InlineData(", labels: {env: test, <<: {env: prod, team: shop}}", "env=test,team=shop")]
    public void A_manifest_keeps_the_keys_of_labels_as_they_are_written(string metadata, string? text)
    {
        CreateVmRequest request = ((Manifest.Vm)ManifestFile.Parse("f", $"kind: VM\nmetadata: {{name: a{metadata} }}\nspec: {{cpu: 1}}\n")[0]).Request;
        Assert.Equal(text, request.Labels is null ? null : LabelText.Write(request.Labels) ?? "");
    }

    [Fact]
    public void Labels_that_are_accepted_survive_their_text()
    {
        const string Letters = "abZ09ab-_./ab=, é";
        int accepted = 0;
        for (int seed = 0; seed < 3000; seed++)
        {
            var random = new Random(seed);
            string Word() => new(random.GetItems(Letters.AsSpan(), random.Next(5)));
            ImmutableSortedDictionary<string, string> labels =
                Enumerable.Range(0, random.Next(1, 3)).Aggregate(LabelText.None, (all, _) => all.SetItem(Word(), Word()));
            if (LabelText.FaultOf(labels) is null)
            {
                accepted++;
                Assert.True(labels.SequenceEqual(LabelText.Parse(LabelText.Write(labels))), $"seed {seed}");
            }
        }

        Assert.InRange(accepted, 100, 2900);
    }

    [Theory]
    [InlineData(16, 2, true)]
    [InlineData(17, 2, false)]
    [InlineData(1, 63, true)]
    [InlineData(1, 64, false)]
    [InlineData(9, 56, true)]
    [InlineData(9, 57, false)]
    public void Labels_have_limits(int count, int length, bool isAccepted) => Assert.Equal(
        isAccepted, LabelText.FaultOf(LabelText.Parse(string.Join(',', Enumerable.Range(0, count).Select(i => $"{i}".PadLeft(length, 'k'))))) is null);

    [Fact]
    public void The_way_of_kubectl_to_remove_a_label_leads_to_the_option() => Assert.EndsWith(
        "Next: kctl set vm web --remove-label env\n", Kctl.Run("/nowhere", "set", "vm", "web", "--label", "env-").Error, StringComparison.Ordinal);

    [Fact]
    public void A_password_comes_from_standard_input_without_its_line_end()
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.VmReceipt("updated")));
        using Kctl kctl = new() { Input = "two words\r\n" }, empty = new();
        Assert.Equal(ExitCode.Usage, empty.Invoke(daemon.Path, "set", "vm", "web", "--password", "-"));
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "set", "vm", "web", "--password", "-"));
        Assert.Equal((1, """{"password":"two words"}"""), (daemon.Requests.Count, daemon.LastBody));
    }

    [Fact]
    public void A_typed_password_can_be_corrected_and_cancelled()
    {
        using MemoryStream corrected = new(Encoding.UTF8.GetBytes("\bpaß\u007fss\rnext")), cancelled = new("pa\u0003"u8.ToArray());
        Assert.Equal("pass", PasswordOption.ReadLine(corrected));
        Assert.Throws<OperationCanceledException>(() => PasswordOption.ReadLine(cancelled));
    }

    [Fact]
    public void Hosts_are_nodes() =>
        Assert.Equal(Kctl.Against(_ => Reply(Samples.Nodes), "get", "nodes"), Kctl.Against(_ => Reply(Samples.Nodes), "get", "hosts"));

    [Fact]
    public void The_help_begins_with_the_usual_options_and_has_the_others_in_groups()
    {
        string help = Kctl.Run("/nowhere", "create", "vm", "--help").Out;
        Assert.Contains("\n\nUsual options:\n  --image ", help, StringComparison.Ordinal);
        Assert.Contains("\n\nHardware:\n  --os ", help, StringComparison.Ordinal);
        Assert.Contains("\n\nOther options:\n  -f, ", help, StringComparison.Ordinal);
    }

    private static string Vm(string name, string members) => $"{Samples.Vm(name).TrimEnd()[..^1]},{members}}}";
}
