using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Findings;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>What <c>kctl doctor</c> says about the files of nftables.service.</summary>
public sealed class ReloadCheckTests : IDisposable
{
    private const string Debian =
        "#!/usr/sbin/nft -f\n\nflush ruleset\n\ntable inet filter {\n\tchain input {\n\t\ttype filter hook input priority filter;\n\t}\n}\n";
    private const string Enabled = "etc/systemd/system/sysinit.target.wants/nftables.service";

    private readonly string _root = Directory.CreateTempSubdirectory("kcore-reload").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void The_flush_is_named_only_if_the_service_is_used_and_the_tables_are_not_locked()
    {
        Write("etc/nftables.conf", Debian);
        Assert.Empty(Findings(Locking.OldKernel));

        Write(Enabled, "");
        Assert.Empty(Findings(Locking.On));
        Assert.Empty(Findings(Locking.Unknown));
        Finding finding = Assert.Single(Findings(Locking.OldKernel));
        Assert.Equal(("firewall", Severity.Warning), (finding.Check, finding.Severity));
        Assert.StartsWith(
            "the file /etc/nftables.conf, line 3: 'flush ruleset' removes Kcore's rules", finding.Text, StringComparison.Ordinal);
        Assert.EndsWith("Write instead: table inet filter; delete table inet filter", finding.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Includes_are_followed_once_also_if_the_service_is_only_active()
    {
        Directory.CreateDirectory(Path.Combine(_root, "run/systemd/units"));
        File.CreateSymbolicLink(Path.Combine(_root, "run/systemd/units/invocation:nftables.service"), "0123");
        Write("etc/nftables.conf", "include \"nftables.d/*.nft\"\ninclude \"/etc/missing\"\n");
        Write("etc/nftables.d/00 start.nft", "include \"/etc/nftables.conf\"\nflush ruleset ip; flush ruleset bridge\n");
        Write("etc/nftables.d/10.nft", "add table nat\n");
        Write("etc/nftables.d/10.nft.old", "flush ruleset\n");

        Assert.Matches(
            "^the file /etc/nftables.d/00 start.nft, line 2: .* table ip nat; delete table ip nat$",
            Assert.Single(Findings(Locking.Off)).Text);
    }

    [Fact]
    public void A_saved_copy_of_a_locked_table_is_named()
    {
        Write(Enabled, "");
        Write("etc/nftables.conf", "flush ruleset\ntable inet kcore { # progname kcored\n}\n");

        Assert.StartsWith(
            "the file /etc/nftables.conf, line 2: nftables refuses", Assert.Single(Findings(Locking.On)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task With_the_advice_the_file_loads_repeatedly_and_keeps_other_tables()
    {
        await using KernelLab lab = new();
        Write(Enabled, "");
        Write("etc/nftables.conf", Debian);
        string advice = Assert.Single(Findings(Locking.OldKernel)).Text.Split("Write instead: ")[1];
        Write("etc/nftables.conf", Debian.Replace("flush ruleset", advice, StringComparison.Ordinal));

        KernelLab.In(lab.Underlay, "nft add table inet kcore");
        KernelLab.In(lab.Underlay, $"nft -f {_root}/etc/nftables.conf");
        KernelLab.In(lab.Underlay, $"nft -f {_root}/etc/nftables.conf");
        Assert.Equal("table inet kcore\ntable inet filter\n", KernelLab.In(lab.Underlay, "nft list tables"));
        Assert.Empty(Findings(Locking.OldKernel));
    }

    [Fact]
    public async Task The_loader_skips_only_the_tables_of_Kcore_also_in_included_files_and_changes_no_file()
    {
        const string Saved = """
            table ip before { }
            table inet kcore { # progname kcored {
                flags owner,unknown
                set a { type ifname; elements = { "a",
                    "b" }
            }
              }
            table inet kcore2 { }
            table bridge kcore { }
            table ip kcore { }

            """;
        await using KernelLab lab = new();
        Write("etc/nftables.conf", $"flush ruleset\ninclude \"{_root}/etc/my rules/*.nft\"\n");
        Write("etc/my rules/saved.nft", Saved);

        KernelLab.In(lab.Underlay, $"{Repository.Root}/packaging/nftables/load-firewall {_root}/etc/nftables.conf");

        Assert.Equal("table ip before\ntable inet kcore2\ntable ip kcore\n", KernelLab.In(lab.Underlay, "nft list tables"));
        Assert.Equal(Saved, await File.ReadAllTextAsync($"{_root}/etc/my rules/saved.nft"));
    }

    [Fact]
    public void Exactly_the_lines_that_flush_are_found_in_random_files()
    {
        string[] flushing = ["flush ruleset", " flush\truleset # all", "define a = 1; flush ruleset inet;", "flush \\\n ruleset", "flush ruleset\r"];
        string[] harmless = ["", "# flush ruleset", "# a \" b; flush ruleset", "log prefix \"; flush ruleset;\"", "flush ruleset ip6", "table t { }", "}"];
        for (int seed = 0; seed < 200; seed++)
        {
            Random random = new(seed);
            string text = "";
            List<int> lines = [];
            foreach (string line in random.GetItems<string>([.. flushing, .. harmless], 12))
            {
                lines.AddRange(flushing.Contains(line) ? [text.Count(c => c == '\n') + 1] : []);
                text += line + "\n";
            }

            Assert.Equal(lines, NftablesFile.Read(text).Flushes);
        }
    }

    private IEnumerable<Finding> Findings(Locking locking) => ReloadCheck.Of(new NftablesService(_root).Read(), locking);

    private void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(_root, path))!);
        File.WriteAllText(Path.Combine(_root, path), text);
    }
}
